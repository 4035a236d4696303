// `npm run docs`: writes docs/reference/ERRORS.md, docs/reference/CONFIG.md, docs/reference/COMMANDS.md, docs/reference/HTTP.md and docs/plugins from the
// declarations in the code. Tests fail if a page is outdated.

import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { loadSource } from "./load-source.mjs";

const root = new URL("../", import.meta.url);

const { errorCodes } = await loadSource("src/base/errors.ts");
const rows = Object.entries(errorCodes).map(([code, meaning]) => `| \`${code}\` | ${meaning} |`);
writeFileSync(
  new URL("docs/reference/ERRORS.md", root),
  `<!-- \`npm run docs\` writes this page from src/base/errors.ts. -->
# Errors

Mistakes of a caller or an operator are of the class \`SerfError\`. Check its \`code\`, which is stable. The message names
the option, file or address and the cause, and can change. RPC errors have HashiCorp Serf's messages.

| Code | Meaning and remedy |
|---|---|
${rows.join("\n")}
`,
);

const { renderConfigPage } = await loadSource("scripts/pages/config-page.ts");
writeFileSync(new URL("docs/reference/CONFIG.md", root), renderConfigPage());

const { renderCommandsPage } = await loadSource("scripts/pages/commands-page.ts");
writeFileSync(new URL("docs/reference/COMMANDS.md", root), await renderCommandsPage());

const { renderHttpPage } = await loadSource("scripts/pages/http-page.ts");
writeFileSync(new URL("docs/reference/HTTP.md", root), renderHttpPage());

const { renderPluginPage } = await loadSource("scripts/pages/plugin-page.ts");
const { builtInPlugins } = await loadSource("src/plugins/built-in/index.ts");
mkdirSync(new URL("docs/plugins/", root), { recursive: true });
for (const [name, { load: loadPlugin }] of Object.entries(builtInPlugins)) {
  const guide = new URL(`src/plugins/built-in/${name}/guide.md`, root);
  const text = existsSync(guide) ? readFileSync(guide, "utf8") : "";
  writeFileSync(new URL(`docs/plugins/${name}.md`, root), renderPluginPage((await loadPlugin()).plugin, text));
}
