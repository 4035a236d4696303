/** The only imports of plugins from `src/host`. */
export { replaceFile } from "../../host/replace-file.ts";
export { system } from "../../host/system.ts";
