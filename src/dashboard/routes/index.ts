import type { HttpRoute } from "../http/route.ts";
import { showAgent, showHealth, showReadiness } from "./agent.ts";
import {
  changeTags,
  forceLeave,
  forgetMissing,
  installKey,
  joinMembers,
  listKeys,
  removeKey,
  useKey,
} from "./changes.ts";
import { describeRoutes } from "./description.ts";
import { showDiagnosis } from "./doctor.ts";
import { streamEvents } from "./events.ts";
import { listHistory } from "./history.ts";
import { streamLogs } from "./logs.ts";
import { listCoordinates, listMembers, showMember } from "./members.ts";
import { showMetrics } from "./metrics.ts";
import { listBalancers, listOutages } from "./outages.ts";
import { listPlugins } from "./plugins.ts";
import { showRollback, startRollback } from "./rollbacks.ts";
import { listDeploys, listDeploysOfService, listRuns, showRun, startDeploy, startRun, stopRun } from "./runs.ts";
import { sendEvent, sendQuery } from "./sending.ts";
import {
  listChangedLists,
  listChecks,
  listServices,
  listTargets,
  showService,
  showServiceDetails,
} from "./services.ts";
import { listStatuses, retireService } from "./statuses.ts";

const described: readonly HttpRoute[] = [
  listMembers,
  showMember,
  listServices,
  showService,
  showServiceDetails,
  listStatuses,
  retireService,
  listOutages,
  listBalancers,
  listChangedLists,
  listTargets,
  listChecks,
  listCoordinates,
  listHistory,
  streamEvents,
  sendEvent,
  sendQuery,
  listRuns,
  startRun,
  showRun,
  stopRun,
  listDeploys,
  listDeploysOfService,
  startDeploy,
  showRollback,
  startRollback,
  changeTags,
  joinMembers,
  forceLeave,
  forgetMissing,
  listKeys,
  installKey,
  useKey,
  removeKey,
  showAgent,
  showDiagnosis,
  streamLogs,
  listPlugins,
  showHealth,
  showReadiness,
  showMetrics,
];

/** Every route, in the order of the documentation. */
export const routes: readonly HttpRoute[] = [...described, describeRoutes(described)];
