/** The cases that a checker looked at, such as one user event at one node, one answer, or the return of a seed. */
export interface Deliveries {
  /** The run fails if one of these is missing. */
  required: number;
  /** The others, by the reason for which they are not required. */
  readonly excused: Record<string, { count: number; missing: number }>;
}

/** Counts a delivery. Without an excuse it is required. */
export function countDelivery(deliveries: Deliveries, excuse: string | undefined, hasArrived: boolean): void {
  if (excuse === undefined) {
    deliveries.required++;
    return;
  }
  const excused = deliveries.excused[excuse] ?? { count: 0, missing: 0 };
  deliveries.excused[excuse] = { count: excused.count + 1, missing: excused.missing + (hasArrived ? 0 : 1) };
}
