/** The RPC commands that change this node's instances. Each uses `apply` to check permissions, log and answer. */

import { messageOf, refusalOf } from "../../base/errors.ts";
import type { Logger } from "../../base/host.ts";
import { listAbridged } from "../../base/text/abridge.ts";
import { escapeUnprintable } from "../../base/text/unprintable.ts";
import { type RequestOf, rpcErrors } from "../../rpc/commands.ts";
import { instancesMax } from "../../services/instance-list.ts";
import { instanceKey } from "../../services/instances.ts";
import { readService } from "../../services/own/declaration.ts";
import { type Sources, withMaintenance, withoutRegistered, withRegistered } from "../../services/own/sources.ts";
import { refuseUnlessOwner } from "./owner-only.ts";
import type { PluginCaller, ServedAgent } from "./served-agent.ts";

interface ChangingClient extends PluginCaller {
  readonly agent: ServedAgent;
  readonly logger: Logger;
  /** The client's name in log lines, such as "ipc.client: 127.0.0.1:50000". */
  readonly name: string;
}

interface Change {
  /** Throws if the request is invalid. */
  edit(sources: Sources): Sources;
  /** Describes the change for the log, such as "deregistered shop/blue". */
  readonly done: string;
  /**
   * Whether only the agent's owner may make the change. An instance's check can run a command, and its address can
   * redirect the cluster's requests.
   */
  readonly needsOwner: boolean;
  readonly choosesCommand?: boolean;
  /** Whether the answer waits until the change has been gossiped, because the client may stop the instance next. */
  readonly awaitsGossip: boolean;
}

/** The most instances that one line of the log names. */
const namedMax = 20;
const commandRefusal =
  "A command as the check of a registered instance is turned off by plugin_access=files. Use an HTTP or TCP check, or declare the instance in the configuration";

/** @internal */
export const instanceHandlers = {
  register(client: ChangingClient, { Services }: RequestOf<"register">) {
    // Surplus and invalid instances can be skipped here, because `withRegistered` then refuses the whole request.
    const declared = Services.slice(0, instancesMax)
      .map(readService)
      .flatMap((read) => ("value" in read ? read.value : []));
    const named = declared.map((one) => `${instanceKey(one)} at port ${one.port}`);
    return apply(client, {
      edit: (sources) => withRegistered(sources, Services),
      done: `registered ${listAbridged(named, namedMax) || "nothing"}`,
      needsOwner: true,
      choosesCommand: declared.some(({ check }) => Boolean(check?.command)),
      awaitsGossip: false,
    });
  },

  deregister(client: ChangingClient, { ID, Service }: RequestOf<"deregister">) {
    const service = Service.toLowerCase();
    const choice = { service, id: ID || service };
    return apply(client, {
      edit: (sources) => withoutRegistered(sources, choice),
      done: `deregistered ${instanceKey(choice)}`,
      needsOwner: true,
      awaitsGossip: true,
    });
  },

  maintenance(client: ChangingClient, { Enable, ID, Reason, Service }: RequestOf<"maintenance">) {
    const choice = { service: Service.toLowerCase(), id: ID };
    const reason = Enable ? Reason : undefined;
    return apply(client, {
      edit: (sources) => withMaintenance(sources, choice, reason),
      done: describeMaintenance(`${choice.service}/${ID || "*"}`, reason),
      needsOwner: false,
      awaitsGossip: true,
    });
  },
};

/** @internal Describes a change of maintenance for the log. Without a `reason`, the maintenance has ended. */
export function describeMaintenance(subject: string, reason: string | undefined): string {
  if (reason === undefined) return `ended the maintenance of ${subject}`;
  return `began the maintenance of ${subject}${reason && `: ${reason}`}`;
}

/** @internal */
export function logChange({ logger, name }: ChangingClient, done: string): void {
  logger.log("INFO", `agent.ipc: ${name} ${escapeUnprintable(done)}`);
}

async function apply(client: ChangingClient, change: Change) {
  const { ownTags } = client.agent;
  if (ownTags === undefined) return { error: rpcErrors.unsupportedCommand };
  const refusal = await findRefusal(client, change);
  if (refusal !== undefined) return { error: refusal, body: { Saved: false } };
  try {
    const Saved = ownTags.changeInstances(change.edit);
    logChange(client, change.done);
    const late = change.awaitsGossip ? await ownTags.instances.announce().catch(messageOf) : undefined;
    return { error: late ? `the change is made, but some members may not know it yet: ${late}` : "", body: { Saved } };
  } catch (error) {
    return { error: messageOf(error), refusal: refusalOf(error), body: { Saved: false } };
  }
}

async function findRefusal(client: ChangingClient, change: Change): Promise<string | undefined> {
  const refusal = change.needsOwner ? await refuseUnlessOwner(client, "register and deregister instances") : undefined;
  if (refusal !== undefined || !change.choosesCommand || client.agent.pluginAccess !== "files") return refusal;
  client.refused(commandRefusal);
  return commandRefusal;
}
