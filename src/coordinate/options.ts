/**
 * The parameters of the Vivaldi algorithm, which estimates a node's network coordinate. The defaults are those of
 * HashiCorp Serf. All members need the same `dimensions`. Otherwise they reject each other's coordinates.
 *
 * References:
 * - [Vivaldi] Dabek, Cox, Kaashoek, Morris: Vivaldi, a decentralized network coordinate system. SIGCOMM 2004.
 * - [Wild] Ledlie, Gardner, Seltzer: Network coordinates in the wild. NSDI 2007.
 * - [Euclid] Lee, Zhang, Sahu, Saha: On suitability of Euclidean embedding for host-based network coordinate systems.
 *   ToN 2010.
 */
export interface VivaldiOptions {
  /** The number of dimensions, not counting the height; at least 1. More are more accurate, up to a point [Wild]. */
  readonly dimensions: number;
  /** The initial and maximum relative error of a node. 1 means 100 %. */
  readonly errorMax: number;
  /** The largest share by which one observation changes the error, from 0 to 1. It is c_e in [Vivaldi]. */
  readonly errorStep: number;
  /** The largest share of the distance by which one observation moves the node, from 0 to 1. It is c_c in [Vivaldi]. */
  readonly coordinateStep: number;
  /** How many recent observations are averaged for `Coordinate.adjustment` [Euclid]. 0 turns the adjustment off. */
  readonly adjustmentWindow: number;
  /** The minimum `Coordinate.height`. It must be above 0: heights change in proportion, so 0 could never grow. */
  readonly heightMinSeconds: number;
  /** The number of recent round-trip times kept for each node. Their median is used, to filter out spikes [Wild]. */
  readonly latencyWindow: number;
  /**
   * Scales the gravity that keeps coordinates from drifting away from the origin [Wild]. After each observation, the
   * node moves towards the origin by (its distance from the origin / this value)^2 seconds.
   */
  readonly gravityRhoSeconds: number;
}

export const vivaldiDefaults: VivaldiOptions = {
  dimensions: 8,
  errorMax: 1.5,
  errorStep: 0.25,
  coordinateStep: 0.25,
  adjustmentWindow: 20,
  heightMinSeconds: 10e-6,
  latencyWindow: 3,
  gravityRhoSeconds: 150,
};
