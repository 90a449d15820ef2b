// Finds the known word that is nearest to a mistyped one, for error messages.

/**
 * Returns the candidate nearest to `word` by Damerau-Levenshtein distance, ignoring case, `-` and `_`. Swapping
 * adjacent characters counts as one edit. The allowed distance is a third of the longer word's length, but at least 1,
 * and is then capped at `maxEdits`. Returns undefined if no candidate is that close. Ties go to the earlier candidate.
 * Words of very different lengths are not compared, so a huge word is cheap.
 */
export function didYouMean(
  word: string,
  candidates: readonly string[],
  maxEdits = Number.POSITIVE_INFINITY,
): string | undefined {
  const folded = fold(word);
  let nearest: string | undefined;
  let fewest = Number.POSITIVE_INFINITY;
  for (const candidate of candidates) {
    const other = fold(candidate);
    const allowed = Math.min(maxEdits, Math.max(1, Math.floor(Math.max(folded.length, other.length) / 3)));
    if (Math.abs(folded.length - other.length) > allowed) continue;
    const edits = editDistance(folded, other);
    if (edits <= allowed && edits < fewest) {
      nearest = candidate;
      fewest = edits;
    }
  }
  return nearest;
}

function fold(word: string): string {
  return word.toLowerCase().replaceAll(/[-_]/g, '');
}

/**
 * Returns the restricted Damerau-Levenshtein distance: the number of insertions, deletions, substitutions and adjacent
 * swaps that turn `a` into `b`, without editing any substring twice. Takes `a.length * b.length` steps.
 */
export function editDistance(a: string, b: string): number {
  let beforeLast: number[] = [];
  let last = Array.from({ length: b.length + 1 }, (_, column) => column);
  for (let row = 1; row <= a.length; row++) {
    const current = [row];
    for (let column = 1; column <= b.length; column++) {
      const substitution = cell(last, column - 1) + (a[row - 1] === b[column - 1] ? 0 : 1);
      const swap = isSwap(a, b, row, column) ? cell(beforeLast, column - 2) + 1 : Number.POSITIVE_INFINITY;
      current.push(Math.min(substitution, swap, cell(last, column) + 1, cell(current, column - 1) + 1));
    }
    beforeLast = last;
    last = current;
  }
  return cell(last, b.length);
}

function isSwap(a: string, b: string, row: number, column: number): boolean {
  return row > 1 && column > 1 && a[row - 1] === b[column - 2] && a[row - 2] === b[column - 1];
}

function cell(row: readonly number[], column: number): number {
  return row[column] ?? Number.POSITIVE_INFINITY;
}
