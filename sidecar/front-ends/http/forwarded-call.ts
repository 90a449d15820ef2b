// Charges and settles one allowed call, based on the usage in its response. It references neither the request body nor
// the response body, so it can outlive its exchange.

import { type CostVector, UNIT_INDEX } from '../../../core/call/unit.ts';
import { actualOf, timedActualOf } from '../../../core/decide/settlement.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import type { CallProgress } from '../../../core/jobs/estimate.ts';
import type { AfterDisconnect } from '../../../core/providers/disconnects.ts';
import type { AllowedCall } from '../../call/allowed-call.ts';
import type { MeteredModelCall } from '../../protocol/meter/meter.ts';
import type { MeteredTool } from '../../protocol/meter/tool-meter.ts';
import type { CallFacts, UsageReader } from '../../protocol/protocol.ts';
import type { Dispatcher } from '../../transport/http1/dispatcher.ts';
import type { PricedBy } from './background-price.ts';
import { chargeOf, type EndedCall, leastOutputOf } from './call-charge.ts';

/** How the call ended. */
export type ForwardedEnd = Omit<EndedCall, 'metered' | 'ranMs' | 'outputCap' | 'mostOutput' | 'cutOff'> & {
  /** What the provider does after a disconnect. Set if the response of a model call lacks its final event. */
  readonly afterDisconnect?: AfterDisconnect | undefined;
};

/** The meters that estimate a call's cost and learn from its real usage. */
export type CallMeters = {
  /** The model meter; undefined for calls that are counted only as requests. */
  readonly metered: MeteredModelCall | undefined;
  /** The tool meter; undefined if this is not a tool call. */
  readonly tool: MeteredTool | undefined;
  /** The compute time meter; set only for calls to self-hosted models. */
  readonly timed?: MeteredTool | undefined;
  /** Whether the call is refunded at settlement. See `CallFacts.isRefunded`. */
  readonly isRefunded?: (() => boolean) | undefined;
  readonly isUnrun?: CallFacts['isUnrun'];
  readonly reported?: CallFacts['reported'];
  /** Set for a background response. */
  readonly pricedBy?: PricedBy | undefined;
};

/**
 * Sends a request in place of the upstream's dispatcher. It is used by protocols in which a call may continue after its
 * response has ended.
 */
export interface CallRelay extends Pick<Dispatcher, 'dispatch'> {
  /** Why the relay did not send the request. Set before `onError` is called. */
  readonly denial: Denial | undefined;
  /** Called when the response has ended. Returns true if the relay will settle the call later. */
  keep(call: ForwardedCall, end: ForwardedEnd): boolean;
}

export class ForwardedCall {
  readonly allowed: AllowedCall;
  readonly #meters: CallMeters;
  readonly #outputCap: number | undefined;
  readonly #mostOutput: number | undefined;

  /** For `outputCap` and `mostOutput`, see `EndedCall`. */
  constructor(
    allowed: AllowedCall,
    meters: CallMeters,
    outputCap: number | undefined,
    mostOutput: number | undefined,
  ) {
    this.allowed = allowed;
    this.#meters = meters;
    this.#outputCap = outputCap;
    this.#mostOutput = mostOutput;
  }

  get pricedBy(): PricedBy | undefined {
    return this.#meters.pricedBy;
  }

  /** Whether the call is charged by the usage in its response. */
  get isMetered(): boolean {
    return this.#meters.metered !== undefined;
  }

  /** Renews the reservation of a running call. Any output beyond the reserved amount is charged immediately. */
  reportProgress(outputBytes: number, leastTokens?: number): void {
    const progress = this.progressAt(outputBytes, leastTokens);
    if (progress === undefined) this.allowed.renew();
    else this.allowed.reportProgress(progress.used, progress.held);
  }

  /** The progress of the call after `outputBytes` of output. Undefined if the call is counted only as a request. */
  progressAt(outputBytes: number, leastTokens?: number): CallProgress | undefined {
    const { metered } = this.#meters;
    if (metered === undefined) return undefined;
    const { used, held } = metered.progress(outputBytes, this.allowed.ranMs, this.#mostOutput, leastTokens);
    return { used: actualOf({ kind: 'used', ...used }), held: actualOf({ kind: 'used', ...held }) };
  }

  /**
   * Calls `onOverrun`, now or later, if the call must end (core/decide/overrun.ts). It is judged by `judgedTokens`, a
   * lower bound of its output, and charged for all that `reader` has seen.
   */
  checkOverrun(
    judgedTokens: number,
    reader: UsageReader | undefined,
    onOverrun: (denial: Denial) => void,
  ): void {
    this.allowed.checkOverrun({
      produced: () => {
        const output = this.#meters.metered?.produced?.(judgedTokens);
        return this.#withRunTime(actualOf(output ? { kind: 'used', ...output } : { kind: 'counted' }));
      },
      charge: () => {
        const progress = this.progressAt(reader?.outputBytes ?? 0, leastOutputOf(reader));
        // Time that is not reported counts as refundable, so its budget would never be spent.
        const used = this.#withRunTime(progress?.used ?? actualOf({ kind: 'counted' }));
        this.allowed.reportProgress(used, progress?.held);
        return used;
      },
      onOverrun,
    });
  }

  #withRunTime(usage: CostVector): CostVector {
    const { tool, timed } = this.#meters;
    return (tool ?? timed) === undefined ? usage : usage.with(UNIT_INDEX.ComputeSeconds, this.allowed.ranMs);
  }

  /** Renews the reservation of a call that is still running, even if its client has disconnected. */
  renew(): void {
    this.allowed.renew();
  }

  /** Settles the call. Call this once. */
  settle(end: ForwardedEnd): void {
    const { metered, timed, isRefunded, isUnrun } = this.#meters;
    const { outcome, status, failure } = end;
    const tool = isUnrun?.(status) ? undefined : this.#meters.tool;
    const { ranMs } = this.allowed;
    if (status > 0 && status < 400) (tool ?? timed)?.ran(ranMs);
    const wasSent = end.wasSent && isRefunded?.() !== true;
    const charge = chargeOf({
      ...end,
      wasSent,
      metered,
      ranMs: tool && ranMs,
      outputCap: this.#outputCap,
      mostOutput: this.#mostOutput,
      cutOff: this.#cutOffOf(end),
    });
    if (charge.ending === undefined) this.#catchUp(end);
    this.allowed.settle({
      actual:
        timed === undefined ? charge.ending && actualOf(charge.ending) : timedActualOf(charge.ending, ranMs),
      outcome,
      status: failure?.status ?? status,
      failure: failure?.reason,
      failedAt: failure?.failedAt,
      usage: charge.metered?.usage,
      spendMicros: charge.metered?.spendMicros,
      isPriceGuessed: charge.metered?.isPriceGuessed,
      byModel: charge.estimated ? undefined : charge.metered?.byModel,
      estimated: charge.estimated,
      estimateError: charge.error,
      isCut: charge.isCut,
      ...(wasSent ? this.#meters.reported?.(ranMs) : undefined),
    });
  }

  #cutOffOf({ afterDisconnect, failure }: ForwardedEnd): EndedCall['cutOff'] {
    if (afterDisconnect === undefined) return undefined;
    const { isReservedStrictly: isStrict, ranMs } = this.allowed;
    // The expected rest of an overrun is several budgets, which is too much to charge on a mere possibility.
    const isGuessed = isStrict || failure?.reason !== 'BUDGET_OVERRUN';
    const mayContinue = afterDisconnect === 'continues' || (afterDisconnect === 'unknown' && isGuessed);
    return { mayContinue, isStrict, ranMs };
  }

  /** Brings the reservation of an interrupted call up to date, because it may lag the output by up to a second. */
  #catchUp({ afterDisconnect, reader }: ForwardedEnd): void {
    if (afterDisconnect !== undefined && reader?.outputBytes) this.reportProgress(reader.outputBytes);
  }
}
