// Parses the task-related parts of the Prefer header (RFC 7240).

export type Preferences = {
  /** Whether `respond-async` is present. */
  readonly isAsync: boolean;
  /** The `wait=N` preference in milliseconds, capped at one hour. */
  readonly waitMs: number | undefined;
  /** The other preferences, for the upstream; '' for none. */
  readonly others: string;
};

const MAX_WAIT_MS = 3_600_000;

/** Matches up to the next unquoted comma. */
const PREFERENCE = /(?:[^,"]|"(?:[^"\\]|\\.)*"?)+/g;
const ASYNC = /^respond-async\s*(?:;|$)/i;
const WAIT = /^wait\s*=\s*("?)(\d+)\1\s*(?:;|$)/i;

/**
 * Parses a Prefer header. Preferences that cannot be parsed go into `others`. If `wait` is repeated, the first value is
 * used.
 */
export function parsePrefer(header = ''): Preferences {
  const all = (header.match(PREFERENCE) ?? []).map((each) => each.trim()).filter((each) => each !== '');
  const [seconds] = all.flatMap((each) => WAIT.exec(each)?.[2] ?? []);
  return {
    isAsync: all.some((each) => ASYNC.test(each)),
    waitMs: seconds === undefined ? undefined : Math.min(Number(seconds) * 1_000, MAX_WAIT_MS),
    others: all.filter((each) => !ASYNC.test(each) && !WAIT.test(each)).join(', '),
  };
}
