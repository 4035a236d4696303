import type { Descriptor } from "../../memberlist/members/directory.ts";
import type { SimulatedNode } from "../simulated-node.ts";
import type { Checker, CheckerFactory, MemberChange, Report } from "./checker.ts";

/**
 * Checks that an alive member is listed with the address and metadata that it announced with that incarnation. One
 * process must not announce different data with the same incarnation.
 */
class Announcements implements Checker {
  readonly name = "announcements";
  private readonly report: Report;
  /** The data that all processes of a name have announced, by name and incarnation. */
  private readonly announced = new Map<string, Set<string>>();
  /** The data that one process has announced, by node id and incarnation. */
  private readonly announcedByProcess = new Map<string, string>();
  /** The change count of each node's member table at the last check, by node id. */
  private readonly changeCounts: number[] = [];

  constructor(report: Report) {
    this.report = report;
  }

  turned(node: SimulatedNode): void {
    const { table } = node.memberlistInside;
    if (this.changeCounts[node.id] === table.changeCount) return;
    this.changeCounts[node.id] = table.changeCount;
    const row = table.find(node.name);
    if (row >= 0) this.record(node, table.incarnationOf(row), table.descriptorOf(row));
  }

  memberChanged({ observer, after }: MemberChange): void {
    if (after === undefined || after.state !== "alive" || after.name === observer.name) return;
    const content = contentOf(after.descriptor);
    if (this.announced.get(`${after.name} ${after.incarnation}`)?.has(content) === true) return;
    const what = `${content} of ${after.name} at incarnation ${after.incarnation}`;
    this.report(`believes ${what}, which that node never announced`, observer);
  }

  private record(node: SimulatedNode, incarnation: number, descriptor: Descriptor): void {
    const processKey = `${node.id} ${incarnation}`;
    const content = contentOf(descriptor);
    const before = this.announcedByProcess.get(processKey);
    if (before === content) return;
    if (before !== undefined)
      this.report(`announces ${content} after ${before}, both with incarnation ${incarnation}`, node);
    this.announcedByProcess.set(processKey, content);
    const key = `${node.name} ${incarnation}`;
    const known = this.announced.get(key);
    if (known === undefined) this.announced.set(key, new Set([content]));
    else known.add(content);
  }
}

const contents = new WeakMap<Descriptor, string>();

function contentOf(descriptor: Descriptor): string {
  let content = contents.get(descriptor);
  if (content === undefined) {
    const { address, port, meta } = descriptor;
    content = `${address}:${port} with meta [${meta.join(" ")}]`;
    contents.set(descriptor, content);
  }
  return content;
}

export const announcements: CheckerFactory = {
  name: "announcements",
  create: (_, report) => new Announcements(report),
};
