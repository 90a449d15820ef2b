// The error thrown when a call is denied.

/** The category of a denial. Newer sidecars may add classes. */
export type DenyClass =
  | 'THROTTLED'
  | 'DEFERRED'
  | 'EXHAUSTED'
  | 'TOO_LARGE'
  | 'FORBIDDEN'
  | 'INVALID'
  | 'UNAUTHENTICATED'
  | 'UNAVAILABLE';

/** The details of a denial, as sent by the sidecar. */
export type Backpressure = {
  readonly class: DenyClass;
  /** The cause, such as TOOL_RATE_EXCEEDED. */
  readonly reason: string;
  /** Whether retrying the same call unchanged may succeed. */
  readonly retryable: boolean;
  /** How long to wait before retrying, or null if unknown. */
  readonly retryAfterMs: number | null;
  /** The id to pass to `flyball explain`. Empty if the denial did not come from a sidecar. */
  readonly decisionId: string;
  /** The approval request that the call waits for, or whose verdict denies it; null if there is none. */
  readonly approvalId: string | null;
};

/**
 * Thrown when a call is denied and the function was not run. `message` is written for a model: return it as the tool
 * result.
 *
 * @example
 * try {
 *   return await sendEmail({ to: 'ann@example.com' });
 * } catch (error) {
 *   if (error instanceof DeniedError) return error.message;
 *   throw error;
 * }
 */
export class DeniedError extends Error implements Backpressure {
  override readonly name = 'DeniedError';
  readonly class: DenyClass;
  readonly reason: string;
  readonly retryable: boolean;
  readonly retryAfterMs: number | null;
  readonly decisionId: string;
  readonly approvalId: string | null;

  constructor(
    message: string,
    facts: Omit<Backpressure, 'approvalId'> & Partial<Backpressure>,
    options?: ErrorOptions,
  ) {
    super(message, options);
    this.class = facts.class;
    this.reason = facts.reason;
    this.retryable = facts.retryable;
    this.retryAfterMs = facts.retryAfterMs;
    this.decisionId = facts.decisionId;
    this.approvalId = facts.approvalId ?? null;
  }
}

/** Parses a denial from a response body. Returns undefined if the body is not a denial. */
export function parseDenial(body: string): DeniedError | undefined {
  try {
    const { detail, flyball } = JSON.parse(body);
    const isDenial = typeof detail === 'string' && typeof flyball.class === 'string';
    return isDenial ? new DeniedError(detail, flyball) : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the denial used when no sidecar is configured in the environment. */
export function sidecarMissing(): DeniedError {
  return unavailable(
    { reason: 'SIDECAR_MISSING', retryable: false },
    'FLYBALL_URL is not set to the http:// address of a Flyball sidecar. The tool was NOT run. Stop and report it: ' +
      'a person must start this program with flyball run, or set FLYBALL_OPTIONAL=true to run it without limits.',
  );
}

/** Returns the denial used when the sidecar does not respond. */
export function sidecarUnreachable(cause: unknown): DeniedError {
  return unavailable(
    { reason: 'SIDECAR_UNREACHABLE', retryable: true },
    'The Flyball sidecar at FLYBALL_URL is unreachable. The tool was NOT run. The arguments are correct; do not change them. ' +
      'Continue with other work, or stop and report the problem.',
    { cause },
  );
}

function unavailable(
  facts: Pick<Backpressure, 'reason' | 'retryable'>,
  text: string,
  options?: ErrorOptions,
): DeniedError {
  const message = `[UNAVAILABLE reason=${facts.reason} executed=false]\n${text}`;
  return new DeniedError(
    message,
    { ...facts, class: 'UNAVAILABLE', retryAfterMs: null, decisionId: '' },
    options,
  );
}
