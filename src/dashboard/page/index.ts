import { join } from "node:path";
import { buildPage, type PageFile } from "./build-page.ts";

export type { PageFile };

/**
 * Every file of the page. `scripts/build.mjs` replaces this module with the built files, so esbuild is needed only to
 * run from the sources.
 */
export const pageFiles: readonly PageFile[] = buildPage(join(import.meta.dirname, "browser")).files;
