// The error for a call that did not run.

/** The kind of a denial. A later sidecar may add classes. */
export type DenyClass =
  | 'THROTTLED'
  | 'DEFERRED'
  | 'EXHAUSTED'
  | 'TOO_LARGE'
  | 'FORBIDDEN'
  | 'INVALID'
  | 'UNAUTHENTICATED'
  | 'UNAVAILABLE';

/** The facts of a denial, as the sidecar sends them. */
export type Backpressure = {
  readonly class: DenyClass;
  /** The cause, such as TOOL_RATE_EXCEEDED. */
  readonly reason: string;
  /** Whether the same call, unchanged, may pass later. */
  readonly retryable: boolean;
  /** A sufficient wait; null if none is known. */
  readonly retryAfterMs: number | null;
  /** For `flyball explain`; empty if no sidecar has decided. */
  readonly decisionId: string;
};

/** The function was not run. `message` is written for a model: pass it on as the result of the tool. */
export class DeniedError extends Error implements Backpressure {
  override readonly name = 'DeniedError';
  readonly class: DenyClass;
  readonly reason: string;
  readonly retryable: boolean;
  readonly retryAfterMs: number | null;
  readonly decisionId: string;

  constructor(message: string, facts: Backpressure, options?: ErrorOptions) {
    super(message, options);
    this.class = facts.class;
    this.reason = facts.reason;
    this.retryable = facts.retryable;
    this.retryAfterMs = facts.retryAfterMs;
    this.decisionId = facts.decisionId;
  }
}

/** The denial in the body of a response; undefined if the body is none. */
export function parseDenial(body: string): DeniedError | undefined {
  try {
    const { detail, flyball } = JSON.parse(body);
    const isDenial = typeof detail === 'string' && typeof flyball.class === 'string';
    return isDenial ? new DeniedError(detail, flyball) : undefined;
  } catch {
    return undefined;
  }
}

/** The denial if the environment names no sidecar. */
export function sidecarMissing(): DeniedError {
  return unavailable(
    { reason: 'SIDECAR_MISSING', retryable: false },
    'FLYBALL_URL is not set to the http:// address of a Flyball sidecar. The tool was NOT run. Stop and report it: ' +
      'a person must start this program with flyball run, or set FLYBALL_OPTIONAL=true to run it without limits.',
  );
}

/** The denial if no sidecar answers. */
export function sidecarUnreachable(cause: unknown): DeniedError {
  return unavailable(
    { reason: 'SIDECAR_UNREACHABLE', retryable: true },
    'No Flyball sidecar answers at FLYBALL_URL. The tool was NOT run. The arguments are correct; do not change them. ' +
      'Do other work, or stop and report it.',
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
