import { spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const openers: Readonly<Record<string, string>> = { darwin: "open", win32: "explorer" };

/**
 * Opens a link in the browser of this desktop. Calls `failed` if no browser can be started.
 *
 * The link can have a secret, and every user can read the arguments of a process. So the browser gets a private file
 * that redirects to the link. The file is removed when this process ends.
 */
export function openBrowser(link: string, failed: () => void): void {
  const folder = mkdtempSync(join(tmpdir(), "serf-ts-"));
  process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
  const file = join(folder, "open.html");
  writeFileSync(file, `<!doctype html>\n<meta http-equiv="refresh" content="0; url=${new URL(link).href}">\n`);
  const opener = spawn(openers[process.platform] ?? "xdg-open", [file], { stdio: "ignore", detached: true });
  opener.once("error", failed);
  opener.unref();
}
