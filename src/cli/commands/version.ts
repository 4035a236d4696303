import { version } from "../../base/version.ts";
import { serfProtocolVersionMax, serfProtocolVersionMin } from "../../serf/protocol-version.ts";
import { defineCommand } from "../command.ts";

export const versionCommand = defineCommand({
  name: "version",
  usage: "",
  synopsis: "Print the version",
  description: ["Print the version of serf-ts and the versions of the Serf protocol that it supports."],
  example: "version",
  options: {},
  async run(_invocation, terminal) {
    terminal.print(version);
    terminal.print(`Agent Protocol: ${serfProtocolVersionMax} (Understands back to: ${serfProtocolVersionMin})`);
    return 0;
  },
});
