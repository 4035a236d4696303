import type { Host } from "../../base/host.ts";
import type { Serf } from "../../serf/serf.ts";
import type { AgentConfig } from "../config/config.ts";
import type { AgentPlugins } from "../rpc/served-agent.ts";
import type { ScriptRunner } from "../scripts/script-runner.ts";
import type { AgentHealth } from "../services/health.ts";

export interface ExaminedParts {
  readonly agent: {
    readonly serf: Serf;
    readonly rpcAddress: string;
    readonly health: AgentHealth;
    readonly plugins: AgentPlugins | undefined;
  };
  readonly host: Host;
  readonly scripts: ScriptRunner;
  config(): AgentConfig;
}
