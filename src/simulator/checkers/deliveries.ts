/** Counts the deliveries that a checker examined, such as one user event at one node, an answer, or a seed's rejoin. */
export interface Deliveries {
  /** The number of deliveries that had to succeed. The run fails if one of them is missing. */
  required: number;
  /** The deliveries that were allowed to fail, by reason: how many there were, and how many did fail. */
  readonly excused: Record<string, { count: number; missing: number }>;
}

/** Counts a delivery. `excuse` is the reason why it may fail, or undefined if it has to succeed. */
export function countDelivery(deliveries: Deliveries, excuse: string | undefined, hasArrived: boolean): void {
  if (excuse === undefined) {
    deliveries.required++;
    return;
  }
  const excused = deliveries.excused[excuse] ?? { count: 0, missing: 0 };
  deliveries.excused[excuse] = { count: excused.count + 1, missing: excused.missing + (hasArrived ? 0 : 1) };
}
