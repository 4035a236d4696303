/** The only imports of plugins from `src/host`. */
export { requestHttp } from "../../host/http-request.ts";
export { LineReader } from "../../host/line-reader.ts";
export { Programs } from "../../host/programs.ts";
export { replaceFile } from "../../host/replace-file.ts";
export { system } from "../../host/system.ts";
export { setTimeLimit } from "../../host/time-limit.ts";
