import { assert } from "../base/errors.ts";
import type { VivaldiOptions } from "./options.ts";

/**
 * The position of a node in a space where distances are round-trip times. `height` is the time from the node to the
 * core of the network. That time is part of every distance from the node, in any direction.
 */
export interface Coordinate {
  /** One component for each dimension, in seconds. */
  readonly vec: readonly number[];
  /** The estimated relative error of this coordinate, at least 0. */
  readonly error: number;
  /** A positive or negative correction of every distance, in seconds, for what a Euclidean space cannot model. */
  readonly adjustment: number;
  /** The time from the node to the core of the network, in seconds. It is added to every distance from the node. */
  readonly height: number;
}

/** Returns the coordinate at which a node starts, before it has measured any round-trip time. */
export function originCoordinate({ dimensions, errorMax, heightMinSeconds }: VivaldiOptions): Coordinate {
  return { vec: new Array<number>(dimensions).fill(0), error: errorMax, adjustment: 0, height: heightMinSeconds };
}

/** True if no component is NaN or infinite. Such a number would spread to every node that accepts it. */
export function isFiniteCoordinate({ vec, error, adjustment, height }: Coordinate): boolean {
  return Number.isFinite(error) && Number.isFinite(adjustment) && Number.isFinite(height) && vec.every(Number.isFinite);
}

/**
 * Returns why a peer's coordinate cannot be used, as HashiCorp Serf's error message, or undefined if it is valid.
 * Unlike HashiCorp Serf, this also rejects a negative error or height, which a correct node never sends. A negative
 * error would corrupt the weight that decides how far this node moves (see `Vivaldi.applySpring`).
 */
export function coordinateProblem(coordinate: Coordinate, dimensions: number): string | undefined {
  if (coordinate.vec.length !== dimensions) return "dimensions aren't compatible";
  if (!isFiniteCoordinate(coordinate) || coordinate.error < 0 || coordinate.height < 0) return "coordinate is invalid";
  return undefined;
}

/** Returns the estimated round-trip time in seconds. Both coordinates must have the same number of dimensions. */
export function distanceSeconds(one: Coordinate, other: Coordinate): number {
  const raw = rawDistanceSeconds(one, other);
  const adjusted = raw + one.adjustment + other.adjustment;
  // Adjustments are averages over many nodes. If they make this distance negative, they are ignored.
  return adjusted > 0 ? adjusted : raw;
}

/** Returns the distance without the nodes' `adjustment`. New adjustments are computed from this raw distance. */
export function rawDistanceSeconds(one: Coordinate, other: Coordinate): number {
  assert(one.vec.length === other.vec.length, "coordinates of different dimensions were compared");
  return magnitude(difference(one.vec, other.vec)) + one.height + other.height;
}

export function difference(one: readonly number[], other: readonly number[]): number[] {
  return one.map((component, i) => component - other[i]!);
}

/**
 * Returns the length of a vector. It avoids `Math.hypot`, which is about ten times slower and rounds differently from
 * HashiCorp Serf.
 */
export function magnitude(vec: readonly number[]): number {
  let sum = 0;
  for (const component of vec) sum += component * component;
  return Math.sqrt(sum);
}
