import { messageOf } from "../../base/errors.ts";
import { texts } from "../../base/options/options.ts";
import { adviseOnNodeFlag, fail } from "../advice.ts";
import { defineCommand } from "../command.ts";
import { rpcOptions } from "../rpc-options.ts";
import { parseTags } from "../tags.ts";
import { withAgent } from "../with-agent.ts";

export const tagsCommand = defineCommand({
  name: "tags",
  usage: "[options]",
  synopsis: "Change the tags of an agent",
  description: ["Change the tags of a running agent's own node.", "The other members receive the event member-update."],
  example: "tags -set role=web -delete maintenance",
  flagAdvice: adviseOnNodeFlag,
  wordAdvice: (word) =>
    word.includes("=")
      ? `To set this tag, use -set ${word}.`
      : 'Use -set key=value or -delete key. "serf members" shows the tags.',
  options: {
    set: {
      type: texts(),
      default: [],
      doc: "Tag to add or change. Repeatable.",
      flag: "set",
      valueName: "key=value",
    },
    delete: {
      type: texts(),
      default: [],
      doc: "Key of a tag to remove, if it exists. Repeatable.",
      flag: "delete",
      valueName: "key",
    },
    ...rpcOptions,
  },
  async run({ options, help }, terminal) {
    if (options.set.length === 0 && options.delete.length === 0) {
      terminal.print(help);
      return 1;
    }
    return withAgent(options, terminal, "Error setting tags", async (client) => {
      let set: Record<string, string>;
      try {
        set = parseTags(options.set);
      } catch (error) {
        return fail(`Error: ${messageOf(error)}`, terminal);
      }
      await client.updateTags(set, options.delete);
      terminal.print("Successfully updated agent tags");
      return 0;
    });
  },
});
