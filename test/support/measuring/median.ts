/**
 * For an even number of values, this is the mean of the two in the middle, which is fairer to a few samples. For
 * percentiles that are one of the values, use `distributionOf` of src/simulator/statistics.ts.
 */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return (sorted[(sorted.length - 1) >> 1]! + sorted[sorted.length >> 1]!) / 2;
}
