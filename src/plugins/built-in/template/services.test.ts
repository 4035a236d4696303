import { expect, test } from "vitest";
import { compileTemplate } from "./engine.ts";
import { templateVariables } from "./variables.ts";

const members = [
  { name: "a", address: "fd00::1", port: 7946, status: "alive", tags: { "svc.api": "9000:up", "svc.web": "80" } },
  { name: "b", address: "10.0.0.2", port: 7946, status: "alive", tags: { "svc.api": "9000:down" } },
];

test.each([
  ['{{#each (where alive service="api")}}{{name}} {{endpoint}};{{/each}}', "a [fd00::1]:9000;"],
  ['{{#each (where services service="api")}}{{port}};{{/each}}', "9000;"],
  ['{{count (where alive service="db")}}', "0"],
  ["{{#each services}}{{service}} {{name}} {{health}};{{/each}}", "api a up;web a unchecked;api b down;"],
])("the service template %s renders as %s", (template, expected) => {
  const variables = templateVariables({ list: () => members, self: () => members[0] } as never, []);
  expect(compileTemplate(template).render(variables)).toBe(expected);
});

test.each([
  ['service="api"', "a;"],
  ['service="api" tag="region=us"', "b;"],
])("an instance that is behind is listed only if %s has no other", (choice, expected) => {
  const api = { service: "api", id: "api", port: 80, verdict: "up" };
  const [a, b] = members.map((member, at) => ({ ...member, tags: { region: at ? "us" : "eu" } }));
  const list = [
    { ...a, instances: [api] },
    { ...b, instances: [{ ...api, behind: { isHeld: true } }] },
  ];
  const variables = templateVariables({ list: () => list, self: () => list[0] } as never, []);
  expect(compileTemplate(`{{#each (where alive ${choice})}}{{name}};{{/each}}`).render(variables)).toBe(expected);
});
