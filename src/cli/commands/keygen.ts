import { randomBytes } from "node:crypto";
import { defineCommand } from "../command.ts";

export const keygenCommand = defineCommand({
  name: "keygen",
  usage: "",
  synopsis: "Generate an encryption key",
  description: ["Print a random key of 32 bytes in base64, for `encrypt_key` in the configuration."],
  example: "keygen",
  options: {},
  async run(_invocation, terminal) {
    terminal.print(randomBytes(32).toString("base64"));
    return 0;
  },
});
