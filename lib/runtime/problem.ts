// The one error type that crosses module boundaries. It has a code from a closed table, a human-readable message, and a
// cause for logs only. A denied call is a result, not a Problem.

/** What a code means for gRPC clients, for HTTP clients and for retries. */
export type ProblemMeaning = {
  /** Canonical status code of gRPC (google.rpc.Code). */
  readonly grpcCode: number;
  readonly httpStatus: number;
  /** True when the same attempt may succeed later without a change. */
  readonly retryable: boolean;
};

/**
 * The fixed set of problem codes.
 *
 * - INVALID: the input is invalid; the message names the field and the fix.
 * - TOO_LARGE: the input exceeds a size limit.
 * - UNAUTHENTICATED: the identity is missing or contradictory.
 * - FORBIDDEN: not allowed; a retry does not help.
 * - NOT_FOUND: the object does not exist.
 * - CONFLICT: another writer changed the object first; read it again.
 * - EXHAUSTED: a resource limit of this process was reached.
 * - CANCELLED: the caller disconnected.
 * - TIMEOUT: no response arrived in time.
 * - UNSUPPORTED: the request is valid, but this version does not support it.
 * - UNAVAILABLE: a dependency or this process is not ready.
 * - INTERNAL: a bug in Flyball.
 */
export const PROBLEMS = {
  INVALID: { grpcCode: 3, httpStatus: 400, retryable: false },
  TOO_LARGE: { grpcCode: 11, httpStatus: 413, retryable: false },
  UNAUTHENTICATED: { grpcCode: 16, httpStatus: 401, retryable: false },
  FORBIDDEN: { grpcCode: 7, httpStatus: 403, retryable: false },
  NOT_FOUND: { grpcCode: 5, httpStatus: 404, retryable: false },
  CONFLICT: { grpcCode: 10, httpStatus: 409, retryable: true },
  EXHAUSTED: { grpcCode: 8, httpStatus: 429, retryable: true },
  CANCELLED: { grpcCode: 1, httpStatus: 499, retryable: false },
  TIMEOUT: { grpcCode: 4, httpStatus: 504, retryable: true },
  UNSUPPORTED: { grpcCode: 12, httpStatus: 501, retryable: false },
  UNAVAILABLE: { grpcCode: 14, httpStatus: 503, retryable: true },
  INTERNAL: { grpcCode: 13, httpStatus: 500, retryable: false },
} as const satisfies Record<string, ProblemMeaning>;

export type ProblemCode = keyof typeof PROBLEMS;

/**
 * A failure that is reported outside the module. `message` may be shown to any caller, so it must not contain secrets
 * or prompt text. `cause` is for logs only: it is neither serialized nor part of the message.
 *
 * @example
 * throw new Problem('UNAVAILABLE', `failed to read ${file}: check its permissions`, error);
 */
export class Problem extends Error {
  readonly code: ProblemCode;

  constructor(code: ProblemCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
  }

  override get name(): string {
    return 'Problem';
  }

  /** The entry in `PROBLEMS` for this problem's code. */
  get meaning(): ProblemMeaning {
    return PROBLEMS[this.code];
  }

  /** What `JSON.stringify` shows: code and message, never the cause or the stack. */
  toJSON(): { readonly code: ProblemCode; readonly message: string } {
    return { code: this.code, message: this.message };
  }
}

/**
 * Converts anything that was thrown into a Problem. A Problem is returned as it is. Anything else becomes INTERNAL with
 * a generic message, because a third-party error may quote its input.
 */
export function toProblem(thrown: unknown): Problem {
  return thrown instanceof Problem ? thrown : new Problem('INTERNAL', 'internal error', thrown);
}
