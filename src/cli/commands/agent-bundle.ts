/**
 * The commands that need the code of the agent. They have a separate bundle (scripts/build.mjs), so that other
 * commands start faster.
 */

export { agentCommand } from "./agent.ts";
export { devCommand } from "./dev.ts";
export { validateCommand } from "./validate.ts";
