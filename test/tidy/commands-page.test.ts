import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { renderCommandsPage } from "../../scripts/pages/commands-page.ts";
import { commandLoaders } from "../../src/cli/commands/index.ts";
import { rpcOptions } from "../../src/cli/rpc-options.ts";

const page = readFileSync(new URL("../../docs/reference/COMMANDS.md", import.meta.url), "utf8");

test("docs/reference/COMMANDS.md is up to date", async () => {
  expect(page, "run: npm run docs").toBe(await renderCommandsPage());
});

test("docs/reference/COMMANDS.md lists every command, and all flags except those of the agent", async () => {
  for (const load of Object.values(commandLoaders)) {
    const { name, example, options } = await load();
    expect(page).toContain(`serf ${example}`);
    if (name === "agent" || name === "validate") continue;
    for (const option of Object.values(options)) {
      const command = Object.values<unknown>(rpcOptions).includes(option) ? "" : `\\| (\\S+, )*${name}(, \\S+)* `;
      if (option.flag !== undefined) expect(page).toMatch(new RegExp(`\n${command}\\| \`-${option.flag}`));
    }
  }
});
