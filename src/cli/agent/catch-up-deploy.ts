/** Deploys a release on the agent's own member, as `serf deploy -node` would. Few agents ever load this file. */

import type { SiteSettings } from "../../agent/options/sites.ts";
import type { Release } from "../../base/cluster/release.ts";
import { versionTag } from "../../base/cluster/services.ts";
import { toExactExpression } from "../../base/cluster/whole-expression.ts";
import type { SerfClient } from "../../client/client.ts";
import { connectSerf } from "../../client/connect.ts";
import type { ConnectOptions } from "../../client/options.ts";
import { describeDifferentFiles, digestsIn } from "../../client/runs/site-files.ts";
import { buildSurveyQuestion } from "../../services/consumers/balancer-states.ts";
import { formatPoolName, getsRequests, viewPools } from "../../services/consumers/pool-view.ts";

interface DueRelease {
  readonly connection: ConnectOptions;
  readonly node: string;
  readonly service: string;
  readonly release: Release;
  readonly startsFirst: boolean;
  readonly site?: SiteSettings | undefined;
  isStillDue(): Promise<boolean>;
  onStart(): void;
}

/** Resolves to the reason why the member is still behind, or to undefined. */
export async function deployRelease(due: DueRelease): Promise<string | undefined> {
  const { node, release, service } = due;
  const client = await connectSerf(due.connection);
  try {
    const obstacle = (await findObstacle(client, due)) ?? (await findOtherFiles(client, due));
    if (obstacle !== undefined) return obstacle;
    if (!(await due.isStillDue())) return "the members have changed meanwhile";
    due.onStart();
    const { id, ok, problem, results } = await client.deploy(service, release.version, {
      nodes: [toExactExpression(node)],
      handler: release.handler,
      user: "catch-up",
      isCatchUp: true,
      purpose: release.isRollback ? "rollback" : undefined,
      timeoutMs: release.timeoutMs,
      waitHealthy: release.healthTimeoutMs > 0,
      healthTimeoutMs: Math.max(release.healthTimeoutMs, due.site?.healthTimeoutMs ?? 0) || undefined,
    });
    const [result] = results;
    const output = result?.status === "failed" || result?.status === "timeout" ? `. See: serf run -result ${id}` : "";
    return ok ? undefined : (problem || result?.reason) + output;
  } finally {
    client.close();
  }
}

async function findObstacle(client: SerfClient, due: DueRelease): Promise<string | undefined> {
  const { node, release, service, startsFirst } = due;
  const { runs } = await client.listRuns({ service });
  const other = runs.find(
    ({ deploy, state }) => state === "running" && deploy?.service === service && deploy.version !== release.version,
  );
  if (other) return `the deploy of version ${other.deploy!.version} is under way`;
  if (startsFirst) return undefined;
  const instances = await client.services(service);
  const emptied = viewPools(await client.routes(buildSurveyQuestion(instances), []), instances).pools.find((pool) => {
    const used = pool.servers.filter(getsRequests);
    return used.length > 0 && used.every((server) => server.instances.some((one) => one.node === node));
  });
  return emptied && `its deploy would leave no server in ${formatPoolName(emptied)}`;
}

/** The release's version may need the files that it was deployed with, such as a new secret. */
async function findOtherFiles(client: SerfClient, { node, release, service, site }: DueRelease) {
  if (site === undefined) return undefined;
  const { answers, instances, selected } = await client.runner.fetchServiceFacts(service, {});
  const current = instances.filter(({ behind, tags }) => !behind && tags[versionTag] === release.version);
  const compared = selected.nodes.filter((name) => name === node || current.some((one) => one.node === name));
  const silent = compared.find((name) => !selected.failed?.has(name) && answers.get(name)?.Status !== "ok");
  if (silent !== undefined) return `its files cannot be compared, because ${silent} does not answer`;
  return describeDifferentFiles(service, digestsIn(answers, service, compared));
}
