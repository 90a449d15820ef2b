// CI runs a sample of each large matrix of cases, and `make test-all` runs every case.

/** Set by `make test-selected`. */
export const IS_SAMPLED = process.env.SAMPLE === '1';

/** Returns every case, or in CI only those that `isKept` accepts. */
export function sample<Case>(
  cases: readonly Case[],
  isKept: (each: Case, at: number) => boolean,
): readonly Case[] {
  if (!IS_SAMPLED) return cases;
  const kept = cases.filter(isKept);
  if (kept.length === 0) throw new Error('the sample for CI has no case');
  return kept;
}

/**
 * Returns few cases, in which every pair of values occurs that occurs in any case. A field that a case lacks has the value
 * `undefined`. The result is the same on every run.
 */
export function pairwise<Case extends object>(cases: readonly Case[]): Case[] {
  const fields = [...new Set(cases.flatMap((each) => Object.keys(each)))] as (keyof Case)[];
  const pairsOf = (each: Case): Set<string> => {
    const values = fields.map((field) => JSON.stringify([field, each[field]]));
    return new Set(values.flatMap((first, at) => values.slice(at + 1).map((second) => first + second)));
  };
  let candidates = cases.map((each) => ({ each, missing: pairsOf(each) }));
  const chosen = new Set<Case>();
  while (candidates.length > 0) {
    const best = candidates.reduce((a, b) => (b.missing.size > a.missing.size ? b : a));
    chosen.add(best.each);
    candidates = candidates
      .map(({ each, missing }) => ({ each, missing: missing.difference(best.missing) }))
      .filter(({ missing }) => missing.size > 0);
  }
  return cases.filter((each) => chosen.has(each));
}
