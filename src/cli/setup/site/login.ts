/** `serf site login`: replaces a site's login for its registry. */

import { type RootSetup, readInput } from "../setup.ts";
import { expectSiteFolder, logIn, readLocalSite } from "./local-site.ts";

export async function renewLogin(setup: RootSetup, name: string, user: string): Promise<void> {
  const site = await readLocalSite(setup, await expectSiteFolder(setup, name));
  await logIn(setup, site, user, await readPassword(setup, user));
  setup.progress.printResult(
    `On this machine, ${name} pulls its images as ${user}.`,
    "Each machine of a site has its own copy of the login.",
  );
}

export async function readPassword(setup: RootSetup, user: string): Promise<string> {
  const password = await readInput(setup, "-", { what: `password of ${user}`, bytesMax: 1 << 16 });
  if (password.trim() === "") throw new Error("the password is empty. Type it, or pass it on standard input.");
  return password;
}
