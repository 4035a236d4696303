/**
 * Returns the word in `known` that is most similar to `text`, to suggest it after a typing error. Returns undefined if
 * every word needs more edits than a third of the length of `text`.
 */
export function nearestWord(text: string, known: readonly string[]): string | undefined {
  let nearest: string | undefined;
  let fewest = Math.floor(Math.max(text.length, 3) / 3) + 1;
  for (const word of known) {
    const edits = editDistance(text.toLowerCase(), word, fewest);
    if (edits < fewest) [nearest, fewest] = [word, edits];
  }
  return nearest;
}

/** Returns the question `Did you mean "…"?` with the most similar word, or `otherwise` if none is similar. */
export function suggestWord(text: string, known: readonly string[], otherwise: string): string {
  const nearest = nearestWord(text, known);
  return nearest === undefined ? otherwise : `Did you mean "${nearest}"?`;
}

/**
 * Counts the insertions, deletions, replacements and swaps of neighbours between two words. Returns `limit` or more if
 * the count is certain to reach `limit`.
 */
function editDistance(a: string, b: string, limit: number): number {
  if (Math.abs(a.length - b.length) >= limit) return limit;
  let beforePrevious: number[] = [];
  let previous = Array.from({ length: b.length + 1 }, (_, column) => column);
  for (let row = 1; row <= a.length; row++) {
    const current = [row];
    for (let column = 1; column <= b.length; column++) {
      const replaced = previous[column - 1]! + (a[row - 1] === b[column - 1] ? 0 : 1);
      const areSwapped = row > 1 && column > 1 && a[row - 1] === b[column - 2] && a[row - 2] === b[column - 1];
      const swapped = areSwapped ? beforePrevious[column - 2]! + 1 : replaced;
      current.push(Math.min(replaced, swapped, previous[column]! + 1, current[column - 1]! + 1));
    }
    [beforePrevious, previous] = [previous, current];
  }
  return previous[b.length]!;
}
