import { type Coordinate, distanceSeconds } from "../../coordinate/coordinate.ts";
import { groupByTag, type Member } from "../shared/member.ts";

/** The network coordinate of a member, as the API sends it. */
export interface NamedCoordinate extends Coordinate {
  readonly name: string;
}

/** The members that share one value of a tag, or all members that belong to no such group. */
export interface MapGroup {
  readonly title: string;
  readonly coordinates: readonly NamedCoordinate[];
}

/** A member on the map. Distances are milliseconds. */
export interface MapPoint {
  readonly name: string;
  readonly x: number;
  readonly y: number;
}

/**
 * Projects the coordinates onto a flat map by principal component analysis. The axes are the two directions in which
 * the members differ most.
 */
export function projectToMap(coordinates: readonly NamedCoordinate[]): readonly MapPoint[] {
  if (coordinates.length === 0) return [];
  const dimensions = Math.min(...coordinates.map(({ vec }) => vec.length));
  const axes = Array.from({ length: dimensions }, (_, i) => i);
  const means = axes.map((i) => sum(coordinates.map(({ vec }) => vec[i]!)) / coordinates.length);
  const centred = coordinates.map(({ vec }) => axes.map((i) => vec[i]! - means[i]!));
  const covariance = axes.map((i) => axes.map((j) => sum(centred.map((vec) => vec[i]! * vec[j]!))));
  const first = mainDirection(covariance);
  const strength = dot(
    first,
    covariance.map((row) => dot(row, first)),
  );
  const second = mainDirection(
    covariance.map((row, i) => row.map((cell, j) => cell - strength * first[i]! * first[j]!)),
  );
  return centred.map((vec, i) => ({
    name: coordinates[i]!.name,
    x: 1_000 * dot(vec, first),
    y: 1_000 * dot(vec, second),
  }));
}

const iterations = 60;

/**
 * Returns the eigenvector with the largest eigenvalue, by power iteration. The vector's largest component is made
 * positive, so that the map does not flip between updates.
 */
function mainDirection(matrix: readonly (readonly number[])[]): readonly number[] {
  let direction = matrix.map((_, i) => 1 / (i + 1));
  for (let i = 0; i < iterations; i++) {
    const next = matrix.map((row) => dot(row, direction));
    const length = Math.hypot(...next);
    if (length < 1e-30) return matrix.map(() => 0); // all members are in one place in this direction
    direction = next.map((part) => part / length);
  }
  const largest = direction.reduce((one, other) => (Math.abs(other) > Math.abs(one) ? other : one));
  return largest < 0 ? direction.map((part) => -part) : direction;
}

function dot(one: readonly number[], other: readonly number[]): number {
  return sum(one.map((part, i) => part * other[i]!));
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}

/** The most members of a group that `medianTime` uses. A sample is enough for a median. */
const sampleMax = 40;

/** The median round-trip time between members of two groups, in milliseconds. Undefined if there is no pair. */
export function medianTime(some: readonly NamedCoordinate[], others: readonly NamedCoordinate[]): number | undefined {
  const times: number[] = [];
  for (const one of sample(some)) {
    for (const other of sample(others)) if (one.name !== other.name) times.push(1_000 * distanceSeconds(one, other));
  }
  return times.sort((one, other) => one - other)[Math.floor(times.length / 2)];
}

function sample(coordinates: readonly NamedCoordinate[]): readonly NamedCoordinate[] {
  const step = Math.max(1, Math.ceil(coordinates.length / sampleMax));
  return coordinates.filter((_, i) => i % step === 0);
}

/** Returns the length of the map's scale bar: 1, 2 or 5 times a power of ten, and at most `limit`. */
export function roundLength(limit: number): number {
  const power = 10 ** Math.floor(Math.log10(limit));
  return [5, 2, 1].map((step) => step * power).find((length) => length <= limit) ?? power;
}

const groupsMax = 8;

/** Groups the coordinates by the value of `tag`. The most frequent values get a group each. The rest form one group. */
export function groupCoordinates(
  coordinates: readonly NamedCoordinate[],
  members: readonly Member[],
  tag: string | undefined,
): readonly MapGroup[] {
  const known = new Map(members.map((member) => [member.name, member]));
  const values = tag === undefined ? [] : groupByTag(members, tag).map(({ size, value }) => ({ size, value }));
  const largest = values
    .filter(({ value }) => value !== undefined)
    .sort((one, other) => other.size - one.size)
    .slice(0, groupsMax)
    .map(({ value }) => value!)
    .sort();
  const rest = largest.length === 0 ? "all members" : "others";
  const titleOf = ({ name }: NamedCoordinate): string => {
    const value = known.get(name)?.tags[tag ?? ""];
    return value !== undefined && largest.includes(value) ? value : rest;
  };
  const groups = new Map([...largest, rest].map((title) => [title, [] as NamedCoordinate[]]));
  for (const coordinate of coordinates) groups.get(titleOf(coordinate))!.push(coordinate);
  return [...groups].filter(([, some]) => some.length > 0).map(([title, some]) => ({ title, coordinates: some }));
}
