import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { renderManPages } from "../../scripts/pages/man-page.ts";
import { agentOptions } from "../../src/agent/options/agent-options.ts";
import type { Option } from "../../src/base/options/options.ts";
import { commandLoaders } from "../../src/cli/commands/index.ts";

const pages = new Map((await renderManPages()).map(({ fileName, text }) => [fileName, text]));

describe("manual pages", () => {
  test("there are manual pages for serf, for each subcommand and for serf.json", () => {
    const names = Object.keys(commandLoaders).map((name) => `serf-${name}.1`);
    expect([...pages.keys()]).toEqual(["serf.1", ...names, "serf.json.5"]);
  });

  test("package.json lists every manual page, so that npm installs them", () => {
    const { man } = JSON.parse(readFileSync(new URL("../../package.json", import.meta.url), "utf8"));
    expect(man).toEqual([...pages.keys()].map((fileName) => `./dist/man/${fileName}`));
  });

  test("the manual pages document every agent flag and every configuration key", () => {
    const options: readonly Option<unknown>[] = Object.values(agentOptions);
    for (const { flag, key } of options) {
      if (flag !== undefined) expect(pages.get("serf-agent.1")).toContain(`\\fB\\-${flag.replaceAll("-", "\\-")}\\fR`);
      if (key !== undefined) expect(pages.get("serf.json.5")).toContain(`\\fB${key}\\fR (`);
    }
  });

  test("manual pages escape the dashes in commands and contain no accidental roff requests", () => {
    expect(pages.get("serf-members.1")).toContain("serf members \\-status=alive \\-tag role=web");
    const requests = [...pages.values()].flatMap((text) => text.match(/^[.'].*$/gm) ?? []);
    expect(requests.filter((line) => !/^\.(TH|SH|SS|TP|PP|RS 4|RE|nf|fi|br)\b/.test(line))).toEqual([]);
  });
});
