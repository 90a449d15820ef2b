// The driver protocol. Each line on standard input is a call to make through the SDK, and each line on standard output
// is a call's outcome. Calls run concurrently, so outcomes arrive in any order. The first output line signals
// readiness. contract.py is the Python equivalent.

import { createInterface } from 'node:readline';
import { recordSleeps } from './sleeps.ts';

/** One call. Anything not set here uses the SDK's defaults. */
export type SdkCall = {
  readonly id: number;
  readonly baseUrl: string;
  readonly apiKey: string;
  readonly mode: 'plain' | 'stream';
  readonly model: string;
  readonly maxTokens: number;
  readonly prompt: string;
  /** Merged into the body, over what the SDK would send. */
  readonly extraBody: Readonly<Record<string, unknown>>;
  /** A header that the HTTP layer below the SDK sends twice, with different values. Empty for none. */
  readonly repeatedHeader: string;
};

/** A driver's first output line. */
export type DriverReady = { readonly ready: true; readonly version: string };

/** How a call ended. */
export type SdkOutcome = {
  readonly id: number;
  /** The call's total duration, including retries and waits. */
  readonly elapsedMs: number;
  /** The duration that the SDK requested for each of its sleeps, in order. */
  readonly sleepsMs: readonly number[];
} & (SdkSuccess | SdkFailure);

type SdkSuccess = {
  readonly outcome: 'ok';
  readonly text: string;
  /** The number of text chunks: 1 unless streamed. */
  readonly pieces: number;
};

type SdkFailure = {
  readonly outcome: 'error';
  /** Name of the class, such as `RateLimitError`. */
  readonly errorClass: string;
  readonly message: string;
  /** The HTTP status, or null if the error has none. */
  readonly status: number | null;
  readonly requestId: string | null;
};

/** What a call yields when it succeeds. */
export type SdkText = Pick<SdkSuccess, 'text' | 'pieces'>;

/** Serves calls until the standard input ends. `call` makes one, and throws the SDK's error. */
export function serveCalls(version: string, call: (request: SdkCall) => Promise<SdkText>): void {
  write({ ready: true, version });
  createInterface({ input: process.stdin }).on('line', (line) => {
    const request: SdkCall = JSON.parse(line);
    const startedMs = performance.now();
    const sleepsMs: number[] = [];
    const end = (outcome: SdkSuccess | SdkFailure): void =>
      write({ ...outcome, id: request.id, elapsedMs: performance.now() - startedMs, sleepsMs });
    recordSleeps(sleepsMs, () => call(request)).then(
      (text) => end({ outcome: 'ok', ...text }),
      (error: unknown) => end(toFailure(error)),
    );
  });
}

function write(line: DriverReady | SdkOutcome): void {
  process.stdout.write(`${JSON.stringify(line)}\n`);
}

function toFailure(error: unknown): SdkFailure {
  // Driver errors have these properties. Other thrown values have none of them.
  const { status, requestID } = error as {
    readonly status?: number;
    readonly requestID?: string | null;
  };
  return {
    outcome: 'error',
    errorClass: error instanceof Error ? error.constructor.name : typeof error,
    message: error instanceof Error ? error.message : String(error),
    status: status ?? null,
    requestId: requestID ?? null,
  };
}
