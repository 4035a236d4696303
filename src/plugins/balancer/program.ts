/** What the common code of load balancers needs of HAProxy and nginx. */

/** The program keeps its old configuration, although the check accepted the new one. Perhaps a port is in use. */
export class NotApplied extends Error {
  /** The old configuration with the new servers, for the file. */
  readonly running: string | undefined;

  constructor(message: string, running?: string) {
    super(message);
    this.running = running;
  }
}

/** Adds to the message of a NotApplied that the old configuration also keeps its servers. */
export function withStaleServers(message: string): string {
  const ending = ". Its servers do not follow the members";
  return message.endsWith(ending) ? message : message + ending;
}

/** A content for the file. */
export interface Content {
  readonly text: string;
  /** Has the servers for the old configuration, in case the program keeps it. If undefined, they stay as they are. */
  readonly withFormerPools: string | undefined;
}

/** The content that a file had before a change. */
export interface FormerContent {
  readonly text: string;
  /** False if a former process has made the change. The program may have loaded it or not. */
  readonly isCertain: boolean;
  /** From `findWorker`, before the change. */
  readonly worker?: number | undefined;
}

/** The process of a load balancer: a child of the plugin, or a service that another program manages. */
export interface BalancerProcess {
  readonly isChild: boolean;
  /** Always true for a service, because its manager restarts it. */
  readonly runs: boolean;
  /** Further information for operators. Can be empty. */
  readonly note: string;
  /** Stops a child after its last client has been served. Does nothing for a service. */
  stop(): Promise<void>;
}

/** Decides about the open connections of servers that are out of their pools. */
export interface Departures {
  /** "alive": it has only failed a check, is in maintenance, or has other tags. "failed" also if it is unknown. */
  statusOf(server: string): "alive" | "left" | "failed";
  answers(address: string, port: number): Promise<boolean>;
  /** The port of its agent does not refuse connections. So a member that has left may run again, and not have joined. */
  mayBeBack(server: string): Promise<boolean>;
}

/** HAProxy or nginx, run by the plugin or as a service. */
export interface BalancerProgram {
  /** The name in messages, such as "HAProxy". */
  readonly title: string;
  readonly process: BalancerProcess;
  /** The number of servers that get no new clients but still serve old ones. */
  readonly leavingCount?: number;
  /** Checks a configuration file. Returns the program's error message, or undefined. */
  check(path: string): Promise<string | undefined>;
  /**
   * Makes the program use the current content of its file. `isNew` is false if the program has already read it. Rejects
   * with the program's error message, and with a NotApplied if it keeps its old configuration.
   */
  apply(content: Content, isNew: boolean, former?: FormerContent): Promise<void>;
  /** Returns a number that changes with each reload, or undefined. Never rejects. */
  findWorker?(): Promise<number | undefined>;
  /** Loads the file after it has got `running` of a NotApplied. Undefined if the program has taken the servers already. */
  applyRestored?(): Promise<void>;
  /** Changes the servers of the running program, if it can do that without its file. */
  applyUnsaved?(text: string): Promise<void>;
  /** Whether someone else has started it anew with saved states of servers, which need an update. Never rejects. */
  hasLoadedOldState?(): Promise<boolean>;
  /** Stops new connections to servers immediately. If undefined, the file is written immediately instead. */
  drain?(servers: readonly string[]): Promise<void>;
  /** Deletes the leaving servers that have no more clients. Called until none is left. */
  sweep?(departures: Departures): Promise<void>;
}
