/** The RPC commands that change the instances of this node. */

import { messageOf } from "../../base/errors.ts";
import { type RequestOf, rpcErrors } from "../../rpc/commands.ts";
import { type Sources, withMaintenance, withoutRegistered, withRegistered } from "../../services/sources.ts";
import { ownerRefusal, type PluginCaller, type ServedAgent } from "./served-agent.ts";

type Client = PluginCaller & { readonly agent: ServedAgent };

/** @internal */
export const instanceHandlers = {
  register: (client: Client, { Services }: RequestOf<"register">) =>
    changeAsOwner(client, (sources) => withRegistered(sources, Services), false),

  deregister: (client: Client, { ID, Service }: RequestOf<"deregister">) => {
    const service = Service.toLowerCase();
    return changeAsOwner(client, (sources) => withoutRegistered(sources, { service, id: ID || service }));
  },

  maintenance: (client: Client, { Enable, ID, Reason, Service }: RequestOf<"maintenance">) => {
    const choice = { service: Service.toLowerCase(), id: ID };
    return change(client, (sources) => withMaintenance(sources, choice, Enable ? Reason : undefined));
  },
};

/** A check can be a command, and an address leads the cluster's requests elsewhere. */
async function changeAsOwner(client: Client, edit: (sources: Sources) => Sources, waits = true) {
  const why = await client.whyNotOwner();
  if (why === undefined) return change(client, edit, waits);
  const error = ownerRefusal("register and deregister instances", why);
  client.refused(error);
  return { error, body: { Saved: false } };
}

/** With `waits`, the answer comes after the gossip, because the caller may stop the instance next. */
async function change({ agent: { ownTags } }: Client, edit: (sources: Sources) => Sources, waits = true) {
  if (ownTags === undefined) return { error: rpcErrors.unsupportedCommand };
  try {
    const Saved = ownTags.changeInstances(edit);
    const late = waits ? await ownTags.announce().catch(messageOf) : undefined;
    return { error: late ? `the change is made, but some members may not know it yet: ${late}` : "", body: { Saved } };
  } catch (error) {
    return { error: messageOf(error), body: { Saved: false } };
  }
}
