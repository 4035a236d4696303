import { expect, test } from "vitest";
import { configOf } from "../../test/support/fakes/compose.ts";
import { Secrets } from "./secrets.ts";

test.each([
  ["a whole value", "correct horse", "login correct horse.", `login \${KEY}.`],
  ["a piece of it", "k7:Zq9RestOfIt", "invalid hostPort: Zq9RestOfIt", `invalid hostPort: \${KEY}`],
  ["the password of a URL", "postgres://ann:hunter@db", "postgres rejects hunter", `postgres rejects \${KEY}`],
  ["the decoded password of a URL", "postgres://ann:hun%40ter@db", "rejects hun@ter", `rejects \${KEY}`],
  ["a field of it", "host=db password=sunflowers", "rejects sunflowers", `rejects \${KEY}`],
  ["a field of its JSON", '{"token": "sunflowers"}', "rejects sunflowers", `rejects \${KEY}`],
  ["a line of it", "first line\nnext (line)", "next (line)", `\${KEY}`],
  ["a value with a dollar sign", "ab$$cdef", "ab$cdef", `\${KEY}`],
  ["no short value", "8000", "port 8000", "port 8000"],
  ["no name of an image", "registry.example", "registry.example/shop:1", "registry.example/shop:1"],
])("hides %s", (_, KEY, text, shown) => {
  const secrets = new Secrets([]);
  secrets.addConfig(configOf({ web: { image: "registry.example/shop:1", environment: { KEY } } }));
  expect(secrets.hide(text)).toBe(shown);
});

test.each([
  'failed to read /srv/shop/.env: line 2: unterminated quoted value "Zq9',
  'failed to read /srv/shop/.env: line 2: unexpected character "/" in variable name "Zq9/"',
  'failed to load /srv/shop/app.env: Invalid template: "k7${Zq9"',
  "failed to read /srv/shop/.env: required variable Zq9 is missing a value",
])("names only the place of a line that Compose cannot parse: %s", (error) => {
  expect(new Secrets([]).hide(error)).toMatch(/^failed to \w+ \S+env: (line 2: )?a value has an open quote[a-z, ]+$/);
});
