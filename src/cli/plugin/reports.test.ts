import { expect, test } from "vitest";
import { infoReport, searchReport } from "./reports.ts";

test("plugin search results are sorted by name under a header", () => {
  const plugins = [
    { name: "nginx", description: "Balances | HTTP.", origin: "box" },
    { name: "dns", description: "Answers DNS.", origin: "box" },
    { name: "serf-ts-plugin-greeter", description: "Greets.", origin: "npm" },
  ];
  expect(searchReport(plugins).text()).toBe(
    [
      "Plugin                  Source    Description",
      "dns                     built-in  Answers DNS.",
      "nginx                   built-in  Balances / HTTP.",
      "serf-ts-plugin-greeter  npm       Greets.",
    ].join("\n"),
  );
  expect(searchReport([]).text()).toBe("No plugins found.");
});

test("plugin info omits an empty default when the option's description explains it", () => {
  const options = [
    { key: "name", type: "name", doc: "Name of the pool. Default: the name of the instance.", default: "" },
    { key: "port", type: "integer 1 to 65535", doc: "Port.", default: 80, value: 8080 },
  ];
  const text = infoReport({ plugin: "web", description: "Serves.", buildsOn: [], actions: {}, options }).text();
  expect(text).toContain("    Name of the pool. Default: the name of the instance.\n      Type: name.\n");
  expect(text).toContain("port = 8080\n      Port.\n      Type: integer 1 to 65535. Default: 80.");
});
