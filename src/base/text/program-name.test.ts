import { expect, test } from "vitest";
import { programName } from "./program-name.ts";

test.each([
  ["/etc/serf/deploy.sh", "/etc/serf/deploy.sh"],
  ["curl -d @- https://chat.example/hush", "curl"],
  ["PGPASSWORD=hush psql -c 'select 1'", "psql"],
  ["PGPASSWORD='hu sh' psql", "a shell command"],
  ["TOKEN=hu$h exec notify", "a shell command"],
  ["node /srv/notify.js hush", "node /srv/notify.js"],
  ["sh -c 'notify hush'", "sh"],
  ["echo hush | notify", "echo"],
])("the public name of %j is %j", (line, name) => {
  expect(programName(line)).toBe(name);
});
