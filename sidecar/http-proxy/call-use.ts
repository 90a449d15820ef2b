// What a call is charged when it ends: quota.md section 1, "settle", as far as an HTTP exchange can tell.

import type { Ending } from '../../core/decide/settlement.ts';
import type { Reason } from '../../core/denial/denial.ts';
import type { CallOutcome } from '../call/call-observer.ts';
import type { EstimateError, MeteredCall, MeteredUse } from '../meter/meter.ts';
import type { UsageReader } from '../protocol/protocol.ts';

/** Why the upstream failed, and the status that the caller got. */
export type Failure = { readonly reason: Reason; readonly status: number };

/** What is known of a call at its end. */
export type EndedCall = {
  readonly outcome: CallOutcome;
  /** The request was written to a connection, so the upstream may have seen it. */
  readonly wasSent: boolean;
  /** Status of the upstream's answer; 0 = none came. */
  readonly status: number;
  /** Undefined for calls that are only counted. */
  readonly metered: MeteredCall | undefined;
  /** How long the tool ran; undefined for calls of no tool. */
  readonly ranMs: number | undefined;
  /** Undefined where no answer came, or none that is read. */
  readonly reader: UsageReader | undefined;
  /** The provider was asked to go on by itself, whatever becomes of the connection. */
  readonly isBackground: boolean;
  readonly failure?: Failure | undefined;
  /** The output tokens that its answer could have under a cap of ours; undefined where there was none. */
  readonly outputCap?: number | undefined;
};

/** What it is charged, and what is known of that. */
export type CallUse = {
  /** Undefined = as reserved. */
  readonly ending: Ending | undefined;
  readonly metered: MeteredUse | undefined;
  readonly estimated: boolean;
  readonly error: EstimateError | undefined;
  /** The answer ended at a cap of ours. */
  readonly isCut: boolean;
};

/** Statuses of a gateway that gave up waiting: RFC 9110, section 15.6.5, and Cloudflare's own. */
const GATEWAY_TIMEOUTS: ReadonlySet<number> = new Set([504, 524]);

const STATUSES: ReadonlySet<number> = new Set([301, 302, 303, 307, 308]);

/**
 * - never sent, or sent on to another place: nothing. - a tool: the call and the time that it ran. - only counted: the request.
 * - a report of the provider that is whole: the report. One that was cut off: its input, and the output it names or the
 *   output that was seen, whichever is more.
 * - an error of the upstream, whatever its status, before anything was generated, a success without an answer, or a connection that
 *   broke before the answer: the request, no tokens. - ended well and unreadable, or in the background: as reserved.
 * - anything else, and an upstream that did not answer in time, since it may have worked all the while: the estimated input
 *   and the output that was seen.
 */
export function useOf(ended: EndedCall): CallUse {
  const { metered, ranMs, reader, outputCap = Number.POSITIVE_INFINITY } = ended;
  if (isStillToMake(ended)) return exact({ kind: 'unsent' });
  if (ranMs !== undefined) return exact({ kind: 'ran', ranMs });
  if (metered === undefined) return exact({ kind: 'counted' });
  const usage = reader?.usage();
  const isCut = (usage?.outputTokens ?? 0) >= outputCap;
  if (usage !== undefined && isFinal(ended)) {
    const { use, error } = metered.reported(usage, isCut);
    return { ending: toEnding(use), metered: use, estimated: false, error, isCut };
  }
  if (usage === undefined && hasFailed(ended)) return exact({ kind: 'failed' });
  const use = metered.guessed(reader?.outputBytes ?? 0, usage);
  return {
    ending: staysAsReserved(ended) ? undefined : toEnding(use),
    metered: use,
    estimated: true,
    error: undefined,
    isCut,
  };
}

/** No later report could say more. */
function isFinal({ outcome, reader }: EndedCall): boolean {
  if (reader?.job?.isOver || reader?.ending === 'whole') return true;
  // Gemini reports the input with each chunk, and the output with the last: that may never have come.
  const lacksOutput = reader !== undefined && reader.outputBytes > 0 && reader.usage()?.outputTokens === 0;
  return outcome === 'complete' && reader?.ending !== 'failed' && !lacksOutput;
}

/** The upstream did not do what was asked. */
function hasFailed({ outcome, status, reader, failure, isBackground }: EndedCall): boolean {
  if (failure?.reason === 'UPSTREAM_TIMEOUT' || GATEWAY_TIMEOUTS.has(status)) return false;
  if (status >= 400 || (status === 0 && outcome === 'upstream-failed')) return true;
  if (outcome === 'complete' && reader?.isBlank === true && !isBackground) return true;
  return reader?.ending === 'failed' && reader.outputBytes === 0;
}

/** It was never sent, or sent on elsewhere. A tool that answers with 301 to 303 has done its work: its client only reads there. */
function isStillToMake({ wasSent, status, ranMs }: EndedCall): boolean {
  if (!wasSent) return true;
  return ranMs === undefined ? isRedirect(status) : status === 307 || status === 308;
}

function staysAsReserved({ outcome, status, reader, isBackground }: EndedCall): boolean {
  if (isBackground && reader?.usage() === undefined) return true;
  return outcome === 'complete' && status < 400 && (reader?.outputBytes ?? 0) === 0;
}

function toEnding({ tokens, spendMicros }: MeteredUse): Ending {
  return { kind: 'used', tokens, spendMicros };
}

function exact(ending: Ending): CallUse {
  return { ending, metered: undefined, estimated: false, error: undefined, isCut: false };
}

/** Whether an answer sends its client elsewhere. */
export function isRedirect(status: number): boolean {
  return STATUSES.has(status);
}
