/** Code decides by codes and facts, and never by the words of a sentence that serf-ts has written. */

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

/** The files that may match several words, by whose words these are. */
const mayMatch: Record<string, readonly string[]> = {
  "serf-ts 1.1.0": ["platform/released-texts.ts"],
  "fixed markers of serf-ts, which are values of a protocol or a file format": [
    "base/cluster/key-report.ts",
    "embed/calls/channel-duplex.ts",
    "plugins/balancer/written-servers.ts",
    "serf/queries/key-manager.ts",
    "services/drain-marks.ts",
    "services/programs/attached-programs.ts",
  ],
  "names of option types and of groups, which are keys too": ["cli/help.ts", "client/runs/member-state.ts"],
  "HashiCorp Serf, and Go": [
    "base/go/dial-failure.ts",
    "base/go/file-failure.ts",
    "cli/demo/cluster.ts",
    "dashboard/page/browser/log-page.tsx",
    "doctor/isolation.ts",
    "memberlist/sync/join-failure-text.ts",
  ],
  "Docker and Compose": [
    "compose/compose.ts",
    "compose/docker.ts",
    "compose/images.ts",
    "compose/project.ts",
    "compose/secrets.ts",
  ],
  "HAProxy, nginx and systemd": [
    "plugins/built-in/haproxy/check.ts",
    "plugins/built-in/haproxy/master.ts",
    "plugins/built-in/haproxy/runtime-servers.ts",
    "plugins/built-in/haproxy/runtime-socket.ts",
    "plugins/built-in/nginx/keep-alive.ts",
    "plugins/built-in/nginx/master-search.ts",
    "plugins/built-in/nginx/nginx.ts",
    "plugins/built-in/nginx/workers.ts",
    "plugins/files/switched-off.ts",
  ],
  "Linux, Node.js and libraries": [
    "cli/commands/dev.ts",
    "embed/services/http-exchange.ts",
    "host/files/directory-lock.ts",
    "host/processes/process-limits.ts",
    "plugins/built-in/docker/main-process.ts",
    "plugins/built-in/template/engine.ts",
  ],
  "certbot and Docker, which have no code for a failure's cause": [
    "cli/setup/site/certificates.ts",
    "cli/setup/site/deploy.ts",
  ],
  "npm and OpenSSH": ["agent/runs/signers.ts", "cli/setup/site/allow-ci.ts", "plugin-host/npm.ts", "rpc/ssh-keygen.ts"],
};

const src = join(import.meta.dirname, "../../src");
const sources = readdirSync(src, { recursive: true, encoding: "utf8" })
  .filter((path) => /(?<!\.test)\.tsx?$/.test(path))
  .map((path) => ({
    path,
    code: readFileSync(join(src, path), "utf8").replace(/^\s*\/\*[\s\S]*?\*\/|(^|\s)\/\/ .*/gm, ""),
  }));

const words = "[A-Za-z]{2}[,:.]? [A-Za-z]{2}";
const phrase = `(?:"[^"\\n]*|'[^'\\n]*|\`[^\`\\n]*)${words}`;
const search = String.raw`(?:\.(?:startsWith|endsWith|includes|indexOf|split|replace|replaceAll)|RegExp)\(\s*`;
// Types such as `"in place" | "start-first"` are codes, so a comparison counts only for these names.
const comparison = String.raw`(?:[mM]essage|[rR]eason|[pP]roblem|[dD]etail|[eE]rror|failure|cause|summary|text)\)? [!=]== `;
const expression = String.raw`(?:[(,:=[!>|&?]|return)\s*/(?![/* >])[^/\n]*${words}[^\n]*/[a-z]*[.,;)\]]`;

/** Returns the places that match several words. It also follows constants, but not the fields of objects. */
function findMatches(code: string, allCode = code): string[] {
  const constants = (text: string, start: string) =>
    Array.from(text.matchAll(new RegExp(`^${start} (\\w+) =\\s+${phrase}`, "gm")), ([, name]) => `${name}\\b`);
  const known = [phrase, ...constants(code, "const"), ...constants(allCode, "export const")].join("|");
  return code.match(new RegExp(`(?:${search}|${comparison})(?:${known})|${expression}`, "g")) ?? [];
}

test.each([
  'reason.startsWith("the plugin has failed")',
  "text.includes(`the plugin is not running`)",
  "if (/^stopped after \\d+/.test(reason)) return;",
  "return /: exit status$/.test(reason);",
  'problem === "it has no instance"',
  'const gone = "it has left";\nreturn messageOf(error) !== gone;',
])("the search for matched sentences finds %j", (code) => {
  expect(findMatches(code)).toHaveLength(1);
});

test("only the listed files match several words", () => {
  const exported = sources.flatMap(({ code }) => code.match(/^export const \w+ =\s+["'`].*/gm) ?? []).join("\n");
  const found = sources
    .map(({ path, code }) => [path, findMatches(code, exported)] as const)
    .filter(([, places]) => places.length > 0);
  const listed = Object.values(mayMatch).flat();
  expect(found.filter(([path]) => !listed.includes(path))).toEqual([]);
  // A file that matches nothing must leave the list.
  expect(listed.filter((path) => !found.some(([other]) => other === path))).toEqual([]);
});
