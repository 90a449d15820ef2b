// Computes a call's final charge from the outcome of its HTTP exchange.

import { isPlausible } from '../../../core/call/plausible-usage.ts';
import type { Usage } from '../../../core/call/usage.ts';
import type { CallEnding } from '../../../core/decide/settlement.ts';
import type { Reason } from '../../../core/denial/denial.ts';
import { overrunBytes } from '../../../core/estimate/seen-output.ts';
import type { CallOutcome, SettledCall } from '../../call/call-observer.ts';
import type { CutOff, EstimateError, MeteredModelCall, MeteredUsage } from '../../protocol/meter/meter.ts';
import type { UsageReader } from '../../protocol/protocol.ts';
import type { ServedByHeaders } from '../../protocol/served-usage.ts';

/** Why the upstream failed, and the HTTP status that was sent to the caller. */
export type UpstreamFailure = { readonly reason: Reason; readonly status: number } & Pick<
  SettledCall,
  'failedAt'
>;

/** What is known about a call when it ends. */
export type EndedCall = {
  readonly outcome: CallOutcome;
  /** Whether the request was written to a connection, so the upstream may have seen it. */
  readonly wasSent: boolean;
  /** The HTTP status from the upstream; 0 if there was no response. */
  readonly status: number;
  /** Whether the client was redirected to another origin, where its next request is not counted. */
  readonly leavesSidecar?: boolean;
  /** The call's token meter; undefined for calls that are counted only as requests. */
  readonly metered: MeteredModelCall | undefined;
  /** How long the tool ran; undefined if this is not a tool call, or its server did not run it. */
  readonly ranMs: number | undefined;
  /** The usage reader; undefined if there was no response or it is not parsed. */
  readonly reader: UsageReader | undefined;
  /** The model and tier reported in the response headers. */
  readonly served?: ServedByHeaders | undefined;
  /** Whether the request asked the provider to keep running even if the connection closes. */
  readonly isBackground: boolean;
  readonly failure?: UpstreamFailure | undefined;
  /** The output cap that the sidecar imposed, in tokens; undefined if it imposed none. */
  readonly outputCap?: number | undefined;
  /** The call's maximum output tokens. Set only if the server enforces the call's output cap. */
  readonly mostOutput?: number | undefined;
  /** Set if the response of a model call lacks its final event. */
  readonly cutOff?: CutOff | undefined;
  /** Whether the client disconnected, and the sidecar read the response to its end. */
  readonly wasDrained?: boolean;
};

/** What a call is charged, and whether that is an estimate. */
export type CallCharge = {
  /** The final usage; undefined if the call is charged as reserved. */
  readonly ending: CallEnding | undefined;
  readonly metered: MeteredUsage | undefined;
  readonly estimated: boolean;
  readonly error: EstimateError | undefined;
  /** Whether the response reached the output cap that the sidecar imposed. */
  readonly isCut: boolean;
};

/** Statuses of a gateway timeout: 504 (RFC 9110, section 15.6.5) and Cloudflare's 524. */
const GATEWAY_TIMEOUTS: ReadonlySet<number> = new Set([504, 524]);

const REDIRECT_STATUSES: ReadonlySet<number> = new Set([301, 302, 303, 307, 308]);

/**
 * Returns what a call is charged.
 * - Never sent, or redirected to the sidecar: nothing.
 * - A tool call: the call and its run time.
 * - A call without a token meter: the request.
 * - A complete usage report from the provider: the reported usage.
 * - An incomplete report: the reported input, and the larger of the reported output and the observed output.
 * - An upstream error before any output, a success without a model response, or a connection that broke before the
 *   response: the request, but no tokens.
 * - A successful response that cannot be parsed, or a background call without usage: the reserved amounts.
 * - Anything else: the estimated input and the observed output. This includes a timeout, because the upstream may have
 *   been working all that time.
 *
 * An interrupted call is also charged for the output that was not observed: see `MeteredModelCall.guessed`. Under a
 * strict limit, a connection that broke before the response also counts as interrupted, and the call is charged its
 * reservation unless its provider is known to stop generating.
 *
 * An output estimate exceeds `mostOutput` only if the observed response is longer than that cap allows.
 */
export function chargeOf(ended: EndedCall): CallCharge {
  if (ended.wasDrained) return chargeOf({ ...ended, outcome: 'complete', wasDrained: false });
  const { metered, ranMs, outputCap = Number.POSITIVE_INFINITY } = ended;
  if (isUnsentOrRedirected(ended)) return exact({ kind: 'unsent' });
  if (ranMs !== undefined) return exact({ kind: 'ran', ranMs });
  if (metered === undefined) return exact({ kind: 'counted' });
  const usage = usageOf(ended);
  const isCut = (usage?.outputTokens ?? 0) >= outputCap;
  if (usage !== undefined && usage.summedChoices !== 'some' && isFinal(ended)) {
    const { use, error } = metered.reported(usage, isCut);
    return { ending: toEnding(use), metered: use, estimated: false, error, isCut };
  }
  if (usage === undefined && hasFailed(ended)) return exact({ kind: 'failed' });
  return { ...guessCharge(ended, metered, usage), error: undefined, isCut };
}

function guessCharge(
  ended: EndedCall,
  metered: MeteredModelCall,
  usage: Usage | undefined,
): Pick<CallCharge, 'ending' | 'metered' | 'estimated'> {
  // If the upstream ended the response normally, treat it as complete. A strict limit cannot rely on that, so it still
  // treats the response as cut off.
  const cutOff = ended.cutOff?.isStrict || wasInterrupted(ended) ? ended.cutOff : undefined;
  const { outputBytes, mostOutput } = outputToCharge(ended);
  const use = metered.guessed(outputBytes, usage, mostOutput, cutOff);
  const keepsReservation = staysAsReserved(ended) || (cutOff?.isStrict && cutOff.mayContinue);
  return {
    ending: keepsReservation ? undefined : toEnding(use),
    metered: use,
    estimated: !(metered.isExact && isSuccess(ended.status)),
  };
}

/** A call that a budget has ended is charged near the lower bound of its output, even if that is above its cap. */
function outputToCharge({ reader, failure, mostOutput }: EndedCall) {
  const outputBytes = reader?.outputBytes ?? 0;
  const least = failure?.reason === 'BUDGET_OVERRUN' ? leastOutputOf(reader) : undefined;
  if (!least) return { outputBytes, mostOutput };
  const isCapIgnored = mostOutput !== undefined && least > mostOutput;
  return { outputBytes: overrunBytes(outputBytes, least), mostOutput: isCapIgnored ? undefined : mostOutput };
}

/**
 * Returns a lower bound of a response's output tokens so far: the reader's count, or the server's if that is higher.
 * Returns undefined if the reader cannot count them.
 */
export function leastOutputOf(reader: UsageReader | undefined): number | undefined {
  if (reader?.leastTokens === undefined) return undefined;
  const usage = reader.usage();
  return Math.max(reader.leastTokens, usage !== undefined && isPlausible(usage) ? usage.outputTokens : 0);
}

/** Returns the reported usage, ignoring an implausible report. */
function usageOf({ reader, served }: EndedCall): Usage | undefined {
  const usage = reader?.usage();
  if (usage === undefined || !isPlausible(usage)) return undefined;
  return served === undefined ? usage : { ...usage, ...served };
}

/** Whether the reported usage is final. */
function isFinal({ outcome, reader }: EndedCall): boolean {
  if (reader?.job?.isOver || reader?.ending === 'whole') return true;
  // Gemini reports the input in each chunk, but the output only in the last one, which may be missing.
  const lacksOutput = reader !== undefined && reader.outputBytes > 0 && reader.usage()?.outputTokens === 0;
  return outcome === 'complete' && reader?.ending !== 'failed' && !lacksOutput;
}

/**
 * Whether the connection to the provider closed before the response ended. This may be the sidecar's connection or a
 * gateway's.
 */
function wasInterrupted({ outcome, status }: EndedCall): boolean {
  return outcome !== 'complete' || GATEWAY_TIMEOUTS.has(status);
}

/** Whether the upstream failed without generating anything. */
function hasFailed({ outcome, status, reader, failure, isBackground, cutOff }: EndedCall): boolean {
  if (failure?.reason === 'UPSTREAM_TIMEOUT' || GATEWAY_TIMEOUTS.has(status)) return false;
  if (status >= 400) return true;
  // The provider may have run the call before its connection broke.
  if (status === 0 && outcome === 'upstream-failed') return cutOff?.isStrict !== true;
  if (outcome === 'complete' && reader?.isBlank === true && !isBackground) return true;
  return reader?.ending === 'failed' && reader.outputBytes === 0;
}

/**
 * Whether the call was never sent, or was redirected. A 301 to 303 from a tool does not count, because the tool has
 * already run and its client only fetches the result from the new location.
 */
function isUnsentOrRedirected({ wasSent, status, ranMs, leavesSidecar }: EndedCall): boolean {
  if (!wasSent) return true;
  if (leavesSidecar) return false;
  return ranMs === undefined ? isRedirect(status) : status === 307 || status === 308;
}

function staysAsReserved(ended: EndedCall): boolean {
  const { outcome, status, reader, isBackground } = ended;
  if (isBackground && usageOf(ended) === undefined) return true;
  return outcome === 'complete' && status < 400 && (reader?.outputBytes ?? 0) === 0;
}

function isSuccess(status: number): boolean {
  return status >= 200 && status < 300;
}

function toEnding({ tokens, spendMicros }: MeteredUsage): CallEnding {
  return { kind: 'used', tokens, spendMicros };
}

function exact(ending: CallEnding): CallCharge {
  return { ending, metered: undefined, estimated: false, error: undefined, isCut: false };
}

/** Whether the status is a redirect. */
export function isRedirect(status: number): boolean {
  return REDIRECT_STATUSES.has(status);
}
