// Memoization with one entry. Most calls of an agent have the same path, client, user and model as the one before.

/** Memoizes the most recent call of a pure function. The last arguments are retained in memory. */
export function rememberLast<Arguments extends readonly unknown[], Result>(
  compute: (...given: Arguments) => Result,
): (...given: Arguments) => Result {
  let last: { readonly given: Arguments; readonly result: Result } | undefined;
  return (...given) => {
    if (last === undefined || !areSame(last.given, given)) last = { given, result: compute(...given) };
    return last.result;
  };
}

function areSame(before: readonly unknown[], now: readonly unknown[]): boolean {
  for (let at = 0; at < now.length; at++) if (before[at] !== now[at]) return false;
  return before.length === now.length;
}
