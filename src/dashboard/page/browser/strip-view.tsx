import type { JSX } from "preact";
import { clockTime, count, length } from "../format.ts";
import { type Cell, cellCount, cellsOf, type Past, type ServicePast } from "../strip.ts";
import { type Answer, useAnswer } from "./answer.tsx";

/** Polls `/v1/outages` with these query parameters, for the outages and deploys of services. */
export function usePast(parameters = ""): Answer<Past> {
  return useAnswer<Past>(`/v1/outages?${parameters}`, { againMs: () => 3_000 });
}

interface StripProps {
  readonly past: Past;
  readonly service: ServicePast | undefined;
}

/**
 * Draws a service's last 24 hours as a row of cells. A cell with an outage is shorter, and a cell with a deploy has a
 * mark, so that the row is readable without colours.
 */
export function Strip({ past, service }: StripProps): JSX.Element {
  const cells = cellsOf(past, service);
  return (
    <span class="strip" role="img" aria-label={summarize(cells)}>
      {cells.map((cell) => (
        <span key={cell.fromMs} class={classOf(cell)} title={describe(cell)} />
      ))}
    </span>
  );
}

export function StripScale(): JSX.Element {
  return (
    <span class="scale muted">
      <span>24 hours ago</span>
      <span class="legend">
        <span class="cell-down" /> outage <span class="cell-unknown" /> not watched <span class="deploy-mark">▾</span>{" "}
        deploy
      </span>
      <span>now</span>
    </span>
  );
}

function classOf({ deploys, state }: Cell): string {
  const hasFailed = deploys.at(-1)?.state === "failed";
  return `cell-${state}${deploys.length === 0 ? "" : hasFailed ? " deployed badly" : " deployed"}`;
}

function describe({ deploys, downMs, fromMs, state, unwatchedMs }: Cell): string {
  const texts = {
    down: `down for ${length(downMs)}`,
    maintenance: `in maintenance for ${length(downMs)}`,
    up: "up",
    partly: "up",
    unknown: "not watched",
  };
  const ofDeploys = deploys.slice(-3).map(({ state, version }) => `deploy of ${version}: ${state}`);
  const gap = state === "unknown" || unwatchedMs === 0 ? "" : `, and not watched for ${length(unwatchedMs)}`;
  return [`From ${clockTime(fromMs)}: ${texts[state]}${gap}`, ...ofDeploys].join("\n");
}

function summarize(cells: readonly Cell[]): string {
  const sum = (part: (cell: Cell) => number) => cells.reduce((total, cell) => total + part(cell), 0);
  const hasOutage = cells.some(({ state }) => state === "down" || state === "maintenance");
  const unwatchedMs = sum((cell) => cell.unwatchedMs);
  const facts = [
    hasOutage ? `down for ${length(sum(({ downMs }) => downMs))}` : "no outage seen",
    count(
      sum(({ deploys }) => deploys.length),
      "deploy",
    ),
    ...(unwatchedMs > 0 ? [`not watched for ${length(unwatchedMs)}`] : []),
  ];
  return `Last ${cellCount / 2} hours: ${facts.join(", ")}`;
}
