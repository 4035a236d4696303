/** Deploys a version to one member after another, and stops at the first that does not become healthy. */

import { randomUUID } from "node:crypto";
import type { SerfMember, SerfNode } from "serf-ts";

const queryName = "deploy";

/**
 * On each member: deploys when asked to. The answer to the query says only that the work has begun, because a query waits for seconds. The tag `deploy` says how it ended.
 * `deploy` gets the version as another member sent it: check it before you use it.
 */
export function acceptDeploys(node: SerfNode, deploy: (version: string) => Promise<void>): () => void {
  const run = async (id: string, version: string): Promise<void> => {
    const tags = await deploy(version).then(
      () => ({ version, deploy: `${id} done` }),
      () => ({ deploy: `${id} failed` }),
    );
    // If the node shuts down meanwhile, the others see that.
    await node.updateTags(tags).catch(() => undefined);
  };
  return node.answer(queryName, ({ payload }) => {
    const [id = "", version = ""] = payload.toString().split(" ");
    void run(id, version);
    return "started";
  });
}

/**
 * On one member, or on a machine that joins for this: deploys to all living members with that role, and resolves to their names. Rejects with the name of the first member
 * that fails, and the others keep their version.
 */
export async function deployToAll(
  node: SerfNode,
  role: string,
  version: string,
  timeoutMs = 300_000,
): Promise<string[]> {
  // A starting node knows no members, and would report success without a deploy.
  await node.joined;
  const members = node.members().filter(({ status, tags }) => status === "alive" && tags["role"] === role);
  const names = members.map(({ name }) => name).sort();
  for (const name of names) {
    const id = randomUUID();
    let hasStarted = false;
    for await (const { kind } of node.ask(queryName, `${id} ${version}`, { filterNodes: [name] }))
      hasStarted ||= kind === "response";
    if (!hasStarted) throw new Error(`${name} does not answer`);
    const hasEnded = ({ status, tags }: SerfMember) => status !== "alive" || tags["deploy"]?.startsWith(id) === true;
    const member = await waitFor(node, name, hasEnded, timeoutMs);
    if (member?.status !== "alive" || member.tags["deploy"] !== `${id} done`)
      throw new Error(`${name} did not become healthy with version ${version}`);
  }
  return names;
}

/** The member as soon as the condition holds, or as it is after `timeoutMs`. */
async function waitFor(
  node: SerfNode,
  name: string,
  condition: (member: SerfMember) => boolean,
  timeoutMs: number,
): Promise<SerfMember | undefined> {
  // The listener comes first, so that no change is missed between the look and the wait.
  const events = node.events({ signal: AbortSignal.timeout(timeoutMs) });
  for (let member = node.member(name); member !== undefined && !condition(member); member = node.member(name))
    if ((await events.next()).done) break;
  await events.stop();
  return node.member(name);
}
