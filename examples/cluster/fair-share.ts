// Computes how many of the allowed calls each agent would get under fair sharing.

/**
 * Max-min fair division: no party gets more than it wants, and an unsatisfied party gets at least as much as any other.
 */
export function shareFairly(wanted: readonly number[], amount: number): readonly number[] {
  const shares = wanted.map(() => 0);
  const hungry = [...wanted.keys()].sort((a, b) => (wanted[a] ?? 0) - (wanted[b] ?? 0));
  let left = amount;
  hungry.forEach((who, i) => {
    const share = Math.min(wanted[who] ?? 0, left / (hungry.length - i));
    shares[who] = share;
    left -= share;
  });
  return shares;
}
