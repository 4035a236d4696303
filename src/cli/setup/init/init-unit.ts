/** `serf init`: configures the agent of the systemd unit, restarts it, and has it confirm the result. */

import { isSameEndpoint } from "../../../base/address.ts";
import { listAbridged } from "../../../base/text/abridge.ts";
import { isLoopback } from "../../../host/network/advertised-address.ts";
import { formatUnixAddress } from "../../../rpc/address.ts";
import { packagedPath } from "../../with-agent.ts";
import { confirmAgent, expectUnit, readUnitConfig, restartUnit } from "../agent-unit.ts";
import type { ConfigFolder, Edits } from "../config-folder.ts";
import type { Invitation } from "../invite/invitation.ts";
import { createInvitation } from "../invite/invite.ts";
import { type AgentState, askAgent, readAgentState, waitForAgent } from "../running-agent.ts";
import { runOrFail } from "../server.ts";
import type { RootSetup } from "../setup.ts";
import { AddressChoice, endpointOf } from "./choose-address.ts";
import { type AgentFlags, hasKey, planEdits, refuseKeyChange } from "./init-edits.ts";
import { moveSites } from "./move-sites.ts";

export interface InitRequest {
  readonly flags: AgentFlags;
  readonly invitation?: Invitation | undefined;
  /** The address of an agent without a key, if no flag or file sets one. By default, it is a private address. */
  readonly defaultAddress?: string;
  /** Returns the operator's command with an address in `-bind`, for a refusal. */
  commandWith(address: string): string;
}

/** Resolves to what the restarted agent reports. Each repeat takes all steps again, so it finishes any earlier try. */
export async function initUnit(setup: RootSetup, request: InitRequest): Promise<AgentState> {
  const { server, progress } = setup;
  await expectUnit(setup);
  const config = readUnitConfig(setup);
  const before = await askAgent(server, config.options, readAgentState).catch(() => undefined);
  const hasOtherMachines = before !== undefined && before.otherMachines.length > 0;
  const wanted = planEdits(config, request.flags, request.invitation, server.path("/var/lib/serf"));
  // After `serf keys -use`, the agent's primary key differs from the one in its configuration.
  const own = request.invitation && (await askAgent(server, config.options, createInvitation).catch(() => undefined));
  if (wanted.encryptKey !== own?.key) refuseKeyChange(config.options, wanted.encryptKey, hasOtherMachines);
  const edits = config.keepEffectiveEdits({ ...wanted, ...(await planAddresses(setup, config, wanted, request)) });
  await config.checkDraft(edits, (files) => runOrFail(server, ["serf", "validate", ...files], { asAgentUser: true }));

  const bind = endpointOf(edits.bind ?? config.options.bind);
  if (bind !== undefined && "bind" in edits) await moveSites(setup, config.options, bind.address, before);
  await config.save(edits);
  if (Object.keys(edits).length > 0) progress.noteChange(`wrote ${config.path}`);

  const { options } = readUnitConfig(setup);
  const endpoint = options.advertise === "" ? bind : endpointOf(options.advertise);
  const isRenamed = before !== undefined && options.nodeName !== "" && options.nodeName !== before.self.name;
  const hasMoved = before !== undefined && endpoint !== undefined && !isSameEndpoint(before.self, endpoint);
  // After a plain restart, the other machines would still expect the old name at the old address.
  await restartUnit(setup, { leavesFirst: (isRenamed || hasMoved) && hasOtherMachines });
  const mustJoin = request.invitation !== undefined || hasOtherMachines;
  const state = await confirmAgent(setup, options, { endpoint, mustJoin });
  // Even the first machine tries its seed, which is itself. Until then, a script's next command, such as `serf doctor`,
  // would fail with "has not joined". If the attempt takes too long, the set-up has still succeeded.
  await waitForAgent(server, options, async (agent) =>
    (await agent.stats())["join"]?.["state"] === "joining" ? "the agent is joining" : undefined,
  );
  return state;
}

/** Returns the edits of the agent's address, of its RPC socket, and of the seed that is the agent itself. */
async function planAddresses(
  { server }: RootSetup,
  config: ConfigFolder,
  wanted: Edits,
  { flags, defaultAddress, commandWith }: InitRequest,
): Promise<Edits> {
  const { options } = config;
  const isNewAgent = !hasKey(options);
  if (flags.bind !== undefined && endpointOf(flags.bind) === undefined)
    throw new Error("-bind needs one IP address of this machine.");
  const choice = new AddressChoice(server, commandWith);
  const newSeeds = (wanted.retryJoin ?? []).flatMap((seed) => endpointOf(seed) ?? []);
  const needsAddress = isNewAgent && !config.isSet("bind", "interface", "advertise");
  const bind = flags.bind ?? (needsAddress ? (defaultAddress ?? (await choice.choose(newSeeds))) : options.bind);
  const endpoint = endpointOf(bind);
  // With `advertise`, the seeds see another address than the one at which the agent listens.
  if (endpoint !== undefined) choice.check(endpoint.address, options.advertise === "" ? newSeeds : []);
  return {
    bind,
    ...(isNewAgent && !config.isSet("rpcAddress") && { rpcAddress: formatUnixAddress(packagedPath) }),
    ...(wanted.retryJoin === undefined && bind !== options.bind && planOwnSeed(config, bind)),
  };
}

/**
 * Keeps the agent among its own seeds when its address changes. The first machine of a cluster is its own seed. If that
 * seed kept the old address, the agent would search for it forever, and refuse deploys meanwhile.
 */
function planOwnSeed(config: ConfigFolder, bind: string): Edits {
  if (!config.isSet("retryJoin", "startJoin", "discover"))
    return isLoopback(endpointOf(bind)!.address) ? {} : { retryJoin: [bind] };
  const former = endpointOf(config.options.bind);
  const wasItself = (seed: string) => {
    const endpoint = endpointOf(seed);
    return former !== undefined && endpoint !== undefined && isSameEndpoint(endpoint, former);
  };
  return { retryJoin: config.options.retryJoin.map((seed) => (wasItself(seed) ? bind : seed)) };
}

/** Returns the lines that report a successful `serf init`, and name the next step. */
export function describeSuccess({ self, otherMachines }: AgentState): string[] {
  const agent = `The agent ${self.name} listens at ${self.address}, and encrypts its traffic.`;
  // A join uses TCP, so it does not show that the firewall lets UDP pass.
  if (otherMachines.length > 0)
    return [agent, `It has joined ${listAbridged(otherMachines, 5)}. Next, check the network: serf doctor`];
  if (isLoopback(self.address))
    return [agent, "Other machines cannot reach it. Before you add one, run: serf init -bind PRIVATE_ADDRESS"];
  return [
    agent,
    'It has met no other machine yet. To add one, pass the line of "serf invite" to "serf init -invite -" there.',
  ];
}
