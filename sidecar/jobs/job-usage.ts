// Converts a finished job's usage into records, and into corrections to the amounts charged under its limits.

import type { Correction } from '../../core/budgets/correction.ts';
import { type Call, UNKNOWN } from '../../core/call/call.ts';
import { createChain } from '../../core/chain/chain.ts';
import { actualOf } from '../../core/decide/settlement.ts';
import { fromEstimate } from '../../core/jobs/estimate.ts';
import { type Job, type JobCaller, toCorrections } from '../../core/jobs/job.ts';
import type { CallObserver } from '../call/call-observer.ts';
import type { MeteredUsage } from '../protocol/meter/meter.ts';

/** The usage of each call in a job, in call order. A call without an entry keeps its estimate. */
export type JobUsage = readonly (MeteredUsage | undefined)[];

const NO_LIMITS = createChain([], []);

/**
 * Returns the corrections that replace a job's estimates with its actual usage. If the usage has no price, the
 * estimated cost is kept.
 */
export function correctionsOf({ calls, startedMs }: Job, usage: JobUsage): Correction[] {
  return calls.flatMap((call, at) => {
    const used = usage[at];
    if (used === undefined) return [];
    const { tokens, byModel, spendMicros = fromEstimate(call.estimate).spendMicros } = used;
    return toCorrections(
      call,
      { actual: actualOf({ kind: 'used', tokens, spendMicros }), byModel },
      startedMs,
    );
  });
}

/** Reports each call of a closed job to the decision log, the metrics and the history, under its original caller. */
export function reportJob(
  observer: Pick<CallObserver, 'settled'>,
  { calls, startedMs }: Job,
  usage: JobUsage,
  wallMs: number,
): void {
  calls.forEach(({ decision, caller, estimate }, at) => {
    const used = usage[at];
    const charged = used ?? fromEstimate(estimate);
    observer.settled({
      ...charged,
      // An estimate stores a missing price as 0.
      isCostUnknown: charged.spendMicros === (used === undefined ? 0 : undefined),
      id: decision,
      call: toCall(caller),
      chain: NO_LIMITS,
      outcome: 'complete',
      status: 200,
      failure: undefined,
      estimated: used === undefined,
      estimateError: undefined,
      isAddition: true,
      durationMs: Math.max(0, Math.round(wallMs - startedMs)),
    });
  });
}

function toCall(caller: JobCaller): Call {
  return {
    ...caller,
    kind: 'LLM',
    agentListed: false,
    tool: UNKNOWN,
    toolNames: [],
    method: 'POST',
    path: '',
    inputTokens: 0,
    maxOutputTokens: 0,
    args: undefined,
  };
}
