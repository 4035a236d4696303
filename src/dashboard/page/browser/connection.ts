import type { ClusterEvent } from "../cluster-event.ts";
import { ClusterView } from "../cluster-view.ts";
import { type AgentInfo, getJson, type MemberList } from "./api.ts";

const retryMs = 2_000;
const agentPollMs = 5_000;
/** Changes within this time are drawn together. */
const drawMs = 50;

/** Keeps the page's view of the cluster up to date, and goes on by itself after a lost connection. */
export class Connection {
  readonly view = new ClusterView();
  agent: AgentInfo | undefined;
  /** "starting" until the members are known. */
  state: "starting" | "live" | "lost" = "starting";
  private readonly onChange: () => void;
  private waiting: { readonly event: ClusterEvent; readonly isPast: boolean }[] = [];
  private stream: EventSource | undefined;
  private drawTimer: number | undefined;
  /** The newest event that the member list contains. */
  private listedId: EventId = { process: "", number: 0 };
  private lastId = "";

  /** `onChange` is called after changes, at most 20 times a second. */
  constructor(onChange: () => void) {
    this.onChange = onChange;
  }

  start(): void {
    void this.open();
    void this.pollAgent();
  }

  private async open(): Promise<void> {
    await this.readMembers();
    this.follow();
  }

  /** Tries until the server answers. */
  private async readMembers(): Promise<void> {
    try {
      const { lastEventId, members } = await getJson<MemberList>("/v1/members");
      this.applyWaiting();
      this.view.replace(members);
      this.listedId = parseId(lastEventId);
      this.setState("live");
    } catch {
      this.setState("lost");
      await new Promise((resolve) => setTimeout(resolve, retryMs));
      await this.readMembers();
    }
  }

  /** Continues after the last event. At first, it gets all events that the server remembers: those after number 0. */
  private follow(): void {
    const after = this.lastId || `${this.listedId.process}-0`;
    const stream = new EventSource(`v1/events?after=${encodeURIComponent(after)}`);
    this.stream = stream;
    stream.onopen = () => this.setState("live");
    stream.onmessage = ({ data, lastEventId }: MessageEvent<string>) => {
      this.lastId = lastEventId;
      this.take(JSON.parse(data) as ClusterEvent, parseId(lastEventId));
    };
    stream.onerror = () => {
      this.setState("lost");
      // The browser itself connects again after a lost connection, but not after a refusal.
      if (stream.readyState === EventSource.CLOSED) setTimeout(() => void this.open(), retryMs);
    };
  }

  private take(event: ClusterEvent, { number, process }: EventId): void {
    const isPast = process === this.listedId.process && number <= this.listedId.number;
    if (event.kind === "missed") {
      if (isPast) return;
      void this.readMembers();
    }
    if (event.kind === "agent") void this.readAgent();
    this.waiting.push({ event, isPast });
    this.drawSoon();
  }

  private async pollAgent(): Promise<void> {
    await this.readAgent();
    setTimeout(() => void this.pollAgent(), agentPollMs);
  }

  /** Also finds out if the server has disappeared from the network, which the stream of events does not show. */
  private async readAgent(): Promise<void> {
    try {
      this.agent = await getJson<AgentInfo>("/v1/agent", AbortSignal.timeout(agentPollMs));
      if (this.stream?.readyState === EventSource.OPEN) this.state = "live";
      this.drawSoon();
    } catch {
      this.setState("lost");
    }
  }

  private setState(state: Connection["state"]): void {
    this.state = state;
    this.drawSoon();
  }

  /** By a timer: frames stand still while the page is in the background. */
  private drawSoon(): void {
    this.drawTimer ??= setTimeout(() => {
      this.drawTimer = undefined;
      this.applyWaiting();
      this.onChange();
    }, drawMs);
  }

  private applyWaiting(): void {
    if (this.waiting.length > 0) this.view.apply(this.waiting.splice(0));
  }
}

/** "PROCESS-NUMBER": numbers grow, and begin anew with each process of the server. */
interface EventId {
  readonly process: string;
  readonly number: number;
}

function parseId(id: string): EventId {
  const dash = id.lastIndexOf("-");
  return { process: id.slice(0, dash), number: Number(id.slice(dash + 1)) };
}
