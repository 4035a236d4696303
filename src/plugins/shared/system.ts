/** The only import of plugins from `src/host`. */
export { system } from "../../host/system.ts";
