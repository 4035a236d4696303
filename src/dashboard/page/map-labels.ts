import type { MapGroup, MapPoint } from "./network-map.ts";

/** A text on the map. Sizes are in pixels. */
export interface MapLabel {
  readonly text: string;
  /** Where the text starts or ends. */
  readonly x: number;
  readonly y: number;
  readonly anchor: "start" | "end";
  /** The width is an estimate, because browsers have different fonts. */
  readonly width: number;
}

/** The approximate average width of a letter, in pixels. */
const letterWidth = 7.5;
const lineHeight = 15;
/** The space between a point and its label, in pixels. */
const gap = 9;
/** In clusters up to this size, members have their names on the map. */
const namesMax = 30;

function doOverlap(one: MapLabel, other: MapLabel): boolean {
  const left = ({ anchor, width, x }: MapLabel): number => (anchor === "start" ? x : x - width);
  const isBeside = left(one) >= left(other) + other.width || left(other) >= left(one) + one.width;
  return !isBeside && Math.abs(one.y - other.y) < lineHeight;
}

/** Returns a label with a member's name beside its point, on the side where it fits. Long names are cut. */
export function labelPoint({ name, x, y }: MapPoint, mapWidth: number, ending = ""): MapLabel {
  const lettersMax = mapWidth < 500 ? 14 : 28;
  const text = (name.length > lettersMax ? `${name.slice(0, lettersMax - 1)}…` : name) + ending;
  const width = text.length * letterWidth;
  const isRight = x + gap + width <= mapWidth;
  return { text, x: isRight ? x + gap : x - gap, y: y + 4, anchor: isRight ? "start" : "end", width };
}

/** Returns name labels for the points, except those that would overlap another label. A large cluster gets no names. */
export function labelPoints(
  points: readonly MapPoint[],
  others: readonly MapLabel[],
  mapWidth: number,
): readonly MapLabel[] {
  const chosen: MapLabel[] = [];
  if (points.length > namesMax) return chosen;
  for (const point of points) {
    const label = labelPoint(point, mapWidth);
    if (![...others, ...chosen].some((other) => doOverlap(label, other))) chosen.push(label);
  }
  return chosen;
}

/** Returns a label centred on `x`, but shifted sideways if it would cross the edge of the map. */
export function labelAbove(text: string, { x, y }: Pick<MapPoint, "x" | "y">, mapWidth: number): MapLabel {
  const width = text.length * letterWidth;
  return { text, x: Math.max(8, Math.min(x - width / 2, mapWidth - 8 - width)), y, anchor: "start", width };
}

/** Returns a title above each group, in the order of `groups`. A title that would overlap another moves down. */
export function labelGroups(
  groups: readonly MapGroup[],
  pointsByGroup: readonly (readonly MapPoint[])[],
  mapWidth: number,
): readonly MapLabel[] {
  const quantile = (numbers: readonly number[], share: number): number =>
    numbers.toSorted((a, b) => a - b)[Math.floor(numbers.length * share)]!;
  const labels: MapLabel[] = [];
  for (const [i, { coordinates, title }] of groups.entries()) {
    const middle = quantile(
      pointsByGroup[i]!.map(({ x }) => x),
      0.5,
    );
    // The top of the group ignores the highest 5% of its points, so that outliers do not pull the title away.
    const top = quantile(
      pointsByGroup[i]!.map(({ y }) => y),
      0.05,
    );
    const text = `${title} (${coordinates.length.toLocaleString("en")})`;
    let label = labelAbove(text, { x: middle, y: top - 14 }, mapWidth);
    while (labels.some((other) => doOverlap(label, other))) label = { ...label, y: label.y + lineHeight };
    labels.push(label);
  }
  return labels;
}
