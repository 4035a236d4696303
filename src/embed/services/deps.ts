import type { Context } from "../../api/own-context.ts";
import type { Host } from "../../base/host.ts";
import type { SerfMember } from "../../serf/members/member.ts";
import type { Serf } from "../../serf/serf.ts";
import type { Catalog } from "../../services/view/catalog.ts";
import type { CallingNode } from "../calls/calling-node.ts";
import type { Worker } from "./worker.ts";

/** The parts of a node with which it provides and uses services. */
export interface ServiceDeps {
  readonly worker: Worker | undefined;
  readonly serf: Serf;
  readonly host: Host;
  readonly catalog: Catalog;
  /** A fake node has its own members and answers. */
  readonly node: Pick<CallingNode, "call"> & { members(): readonly SerfMember[] };
  /** Only with "sockets" may the machine connect to the addresses of members. */
  readonly network: "sockets" | "test" | undefined;
  /** For checks and listeners. */
  readonly context: Context;
  keepingAlive<T>(work: Promise<T>): Promise<T>;
}
