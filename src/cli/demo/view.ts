/** The block at the end of the terminal: which members answer, and how many requests have failed. */

import { escapeUnprintable } from "../../base/text/unprintable.ts";
import type { DemoCluster, WebMember } from "./cluster.ts";
import { shopUrl } from "./member-files.ts";
import type { ShopAnswer, Visitor } from "./visitor.ts";

/** In a narrower terminal, the block has shorter bars, no remarks, and more lines. */
const wideColumnsMin = 80;
const colours = { red: 31, green: 32, yellow: 33, bold: 1 };

export type Paint = (colour: keyof typeof colours, text: string) => string;

export const inColour: Paint = (colour, text) => `\u001b[${colours[colour]}m${text}\u001b[0m`;
export const withoutColour: Paint = (_colour, text) => text;

export function describeSites({ dashboardLink, ports }: DemoCluster): readonly [shop: string, dashboard: string] {
  return [`shop        ${shopUrl(ports)}`, `dashboard   ${dashboardLink}`];
}

export function describeRequests({ failed, requests }: Pick<Visitor, "failed" | "requests">): string {
  return `${requests.toLocaleString("en")} requests, ${failed.toLocaleString("en")} failed`;
}

export function formatSeconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}

export function drawCluster(cluster: DemoCluster, paint: Paint, columns = 0): readonly string[] {
  const isNarrow = columns > 0 && columns < wideColumnsMin;
  const barWidth = isNarrow ? 10 : 24;
  const sideBySide = (gap: number, ...parts: string[]) =>
    (isNarrow ? parts : [parts.join(" ".repeat(gap))]).map((line) => `  ${line}`);
  const { members, visitor } = cluster;
  const [shop, dashboard] = describeSites(cluster);
  const recent = visitor.recent();
  const isLast = members.filter(({ status }) => status === "alive").length === 1;
  const rows = members.map((member) => {
    const { name, status } = member;
    const last = visitor.last.get(name);
    const share = recent.filter((answer) => answer.member === name).length / Math.max(1, recent.length);
    const bar = "▇".repeat(Math.ceil(share * barWidth)).padEnd(barWidth);
    const state = paint(status === "alive" ? "green" : "red", status.padEnd(7));
    const remark = isNarrow ? "" : describeMemberState(member, last, isLast, paint);
    return `  ${name}   ${state}  ${(last?.version ?? "").padEnd(7)}  ${bar}  ${remark}`;
  });
  const keys = ["kill", "revive", "event", "deploy"].map((name) => `${paint("bold", name[0]!)} ${name}`);
  return [
    "",
    ...sideBySide(8, shop, paint(visitor.failed > 0 ? "red" : "green", describeRequests(visitor))),
    // In a narrow terminal, the link would be cut off. It is also printed above the block.
    ...(isNarrow ? [] : [`  ${dashboard}`]),
    "",
    `  MEMBER  STATUS   VERSION  ${isNarrow ? "ANSWERS" : "SHARE OF THE ANSWERS"}`,
    ...rows.map((row) => row.trimEnd()),
    "",
    ...sideBySide(3, keys.join("   "), `${paint("bold", "b")} deploy a broken version   ${paint("bold", "q")} quit`),
  ];
}

/**
 * Returns the remark in a member's row. `isLast` means that only one web member is alive. Its failure takes longer to
 * detect, because no other member can confirm the load balancer's suspicion.
 */
function describeMemberState(member: WebMember, last: ShopAnswer | undefined, isLast: boolean, paint: Paint): string {
  const { endedAtMs, instances, noticedAfterMs, status } = member;
  if (endedAtMs !== undefined && member.process !== undefined) return paint("yellow", "starting");
  if (status !== "alive") return noticedAfterMs === undefined ? "" : `noticed after ${formatSeconds(noticedAfterMs)}`;
  if (endedAtMs !== undefined) return paint("yellow", isLast ? "killed, no witness left" : "killed, not noticed yet");
  if (instances.length > 1) return paint("yellow", "a new version starts");
  if (instances.some(({ health }) => health === "behind")) return paint("yellow", "behind, gets no requests");
  return last?.banner ? `shows "${escapeUnprintable(last.banner)}"` : "";
}
