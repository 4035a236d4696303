/** Compares the digests of a site's files between members. */

import { listAbridged } from "../../base/text/abridge.ts";
import type { RunRecord } from "../../rpc/runs.ts";
import { fetchRunLists } from "./past-runs.ts";
import type { RemoteTarget } from "./remote-target.ts";
import type { RunSession } from "./run-session.ts";
import { selectMembers } from "./select-targets.ts";

const namedMembersMax = 5;

/** A member's name and digest. A member of 1.1.0 has no digest, nor has a service that is not in `sites`. */
type MemberDigest = readonly [node: string, digest: string | undefined];

/** Returns the digests in the members' answers to the step "list". */
export function digestsIn(
  answers: ReadonlyMap<string, Pick<RunRecord, "Sites">>,
  service: string,
  nodes: readonly string[],
): MemberDigest[] {
  return nodes.map((node) => [node, answers.get(node)?.Sites?.find(({ Service }) => Service === service)?.Digest]);
}

/** If the digests differ, returns a sentence that names the members, and ends in the command that mends that. */
export function describeDifferentFiles(service: string, digests: readonly MemberDigest[]): string | undefined {
  const known = digests.filter(([, digest]) => digest !== undefined);
  const [same = [], other = []] = Map.groupBy(known, ([, digest]) => digest === known[0]![1]).values();
  if (other.length === 0) return undefined;
  return `The Compose file or .env of ${service} on ${namesOf(other)} differs from that on ${namesOf(same)}. On the machine with the right files, run: serf site export ${service} | ssh OTHER serf site import -`;
}

/**
 * Resolves to the reason why a deploy must not begin, if its targets have different files. A rollback must work in an
 * emergency, so it only warns. Other files outside the targets also cause only a warning, because that is how a change
 * is tried on one machine.
 */
export async function compareSiteFiles(session: RunSession, targets: readonly RemoteTarget[]) {
  const { deploy, isFiltered } = session.spec;
  const digests = targets.flatMap(({ deployInfo, node }): MemberDigest[] =>
    deployInfo ? [[node, deployInfo.Digest]] : [],
  );
  const unknown = digests.filter(([, digest]) => digest === undefined);
  if (deploy === undefined || unknown.length === digests.length) return undefined;
  const service = deploy.Service;
  const ofTargets = describeDifferentFiles(service, digests);
  if (ofTargets !== undefined && !deploy.Rollback) return ofTargets;
  const warn = (reason: string | undefined) => reason && session.notify({ kind: "warning", reason });
  if (unknown.length > 0) warn(`the files of ${service} cannot be compared with those on ${namesOf(unknown)}`);
  const others = isFiltered ? await fetchOtherDigests(session, service) : [];
  warn(describeDifferentFiles(service, [...digests, ...others]));
  return undefined;
}

async function fetchOtherDigests({ side, spec }: RunSession, service: string): Promise<MemberDigest[]> {
  const digests = await side.use(async (link) => {
    const { failed, nodes } = await selectMembers(link, { service });
    const others = nodes.filter((node) => !failed.has(node) && !spec.targets.nodes.includes(node));
    return digestsIn((await fetchRunLists(link, others)).answers, service, others);
  });
  return digests ?? [];
}

function namesOf(digests: readonly MemberDigest[]): string {
  return listAbridged(
    digests.map(([node]) => node),
    namedMembersMax,
  );
}
