import { readdirSync } from "node:fs";
import { expect, test } from "vitest";
import { askAgent } from "../../support/agents/ask-agent.ts";
import { useSandbox } from "../../support/sandbox.ts";

const sandbox = useSandbox();

async function inspect(env: Record<string, string>) {
  const args = ['-event-handler=run:size=echo "size=$UV_THREADPOOL_SIZE."', `-data-dir=${await sandbox.folder()}`];
  const agent = await sandbox.startAgent({ kind: "ours", name: "a", args, env });
  const inherited = /size=(\d*)\./.exec((await askAgent(agent, "run", "size")).stdout)?.[1];
  return { inherited, threads: readdirSync(`/proc/${agent.process.pid}/task`).length };
}

test.skipIf(process.platform !== "linux" || process.env["SERF_TS_COMMAND"])(
  "an agent's pool has 16 threads, unless the user sets its size, and handlers inherit only the user's",
  async () => {
    const [usual, chosen] = [await inspect({}), await inspect({ UV_THREADPOOL_SIZE: "3" })];
    expect([usual.inherited, chosen.inherited, usual.threads - chosen.threads]).toEqual(["", "3", 13]);
  },
);
