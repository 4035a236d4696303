/** The cost limit for the expressions of one filter: about 10 ms to compile them, and 10 ms to match a long tag. */
export const expressionCostMax = 40_000;

/** The extra cost of a Unicode class such as \pL, which has hundreds of ranges. */
const unicodeClassCost = 300;
/** RE2 refuses nested repetitions beyond this. */
const nestedRepeatsMax = 1_000;

const unicodeClass = /\\p/gi;
/** A count after \E can repeat a group too, because an empty quotation \Q\E stands for nothing. */
const repeat = /(\)|\\E|)\{(\d+)(?:,(\d*))?\}/g;

/**
 * Estimates the instructions that RE2 makes of an expression. A few hundred letters can become hundreds of thousands of
 * instructions. The estimate is never too low: it counts each letter as an instruction, and treats all repeated groups
 * as nested.
 */
export function expressionCost(expression: string): number {
  let instructions = expression.length;
  let nested = 1;
  for (const [, afterGroup, least = "", most = ""] of expression.matchAll(repeat)) {
    const count = Math.max(Number(least), Number(most), 1);
    if (afterGroup === "") instructions += count;
    else nested = Math.min(nestedRepeatsMax, nested * count);
  }
  const unicodeClasses = expression.match(unicodeClass)?.length ?? 0;
  return instructions * nested + unicodeClasses * unicodeClassCost;
}
