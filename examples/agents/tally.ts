// An agent's own count of its usage, from what its SDK reported.

export interface Tally {
  /** Prints a one-line message about a notable event. */
  say(event: string): void;
  ok(inputTokens: number, outputTokens: number): void;
  /**
   * Counts an SDK error: as `refused` for 403, 413, 429, 503 and 529 (a limit or an overload), otherwise as `failed`.
   * Returns the error as one line for `say`.
   */
  error(cause: unknown): string;
  /** Prints all counts as JSON, as the last line. */
  finish(): void;
}

const DENIALS: readonly unknown[] = [403, 413, 429, 503, 529];
/** The maximum line length, which is enough for a complete denial message. */
const MAX_LINE_CHARS = 500;

export function createTally(agent: string): Tally {
  const used = { agent, ok: 0, refused: 0, failed: 0, inputTokens: 0, outputTokens: 0 };
  return {
    say: (event) => console.log(`${agent}: ${event}`),
    ok: (inputTokens, outputTokens) => {
      used.ok += 1;
      used.inputTokens += inputTokens;
      used.outputTokens += outputTokens;
    },
    error: (cause) => {
      const status = cause instanceof Error && 'status' in cause ? cause.status : undefined;
      const outcome = DENIALS.includes(status) ? 'refused' : 'failed';
      used[outcome] += 1;
      return `${outcome}: ${toText(cause)}`.slice(0, MAX_LINE_CHARS);
    },
    finish: () => console.log(JSON.stringify(used)),
  };
}

/**
 * Formats an SDK error. Both SDKs start the message with the status. Anthropic's message contains the entire JSON body,
 * so its `apiMessage` is used instead.
 */
function toText(cause: unknown): string {
  if (!(cause instanceof Error)) return String(cause);
  if (!('apiMessage' in cause && 'status' in cause)) return cause.message;
  return `${cause.status} ${cause.apiMessage ?? cause.message}`;
}
