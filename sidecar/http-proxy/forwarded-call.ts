// An allowed call whose answer tells what it uses. It holds no bytes of the request or of the answer, so that it may live longer
// than the exchange that made it.

import { actualOf } from '../../core/decide/settlement.ts';
import type { AllowedCall } from '../call/allowed-call.ts';
import type { MeteredCall } from '../meter/meter.ts';
import type { MeteredTool } from '../meter/tool-meter.ts';
import { type EndedCall, useOf } from './call-use.ts';

/** How the call ended. */
export type CallEnd = Omit<EndedCall, 'metered' | 'ranMs' | 'outputCap'>;

/** What a call costs and who learns from it. */
export type CallMeters = {
  /** Undefined for calls that are only counted. */
  readonly metered: MeteredCall | undefined;
  /** Undefined for calls of no tool. */
  readonly tool: MeteredTool | undefined;
  /** See `CallFacts`. */
  readonly isRefunded?: (() => boolean) | undefined;
};

export class ForwardedCall {
  readonly allowed: AllowedCall;
  readonly #meters: CallMeters;
  readonly #outputCap: number | undefined;

  /** `outputCap`: the output tokens that its answer can have under a cap of ours. */
  constructor(allowed: AllowedCall, meters: CallMeters, outputCap: number | undefined) {
    this.allowed = allowed;
    this.#meters = meters;
    this.#outputCap = outputCap;
  }

  /** It goes on, and so much output was seen: the reservation lives on, and what it lacks is charged now. */
  topUp(outputBytes: number): void {
    const { metered } = this.#meters;
    if (metered === undefined) {
      this.allowed.renew();
      return;
    }
    const { used, held } = metered.progress(outputBytes, this.allowed.ranMs);
    this.allowed.topUp(actualOf({ kind: 'used', ...used }), actualOf({ kind: 'used', ...held }));
  }

  /** It is not over, whoever may have left: the reservation lives on. */
  renew(): void {
    this.allowed.renew();
  }

  /** Settles it. To be called once. */
  settle(end: CallEnd): void {
    const { metered, tool, isRefunded } = this.#meters;
    const { outcome, status, failure } = end;
    const { ranMs } = this.allowed;
    if (status > 0 && status < 400) tool?.ran(ranMs);
    const wasSent = end.wasSent && isRefunded?.() !== true;
    const use = useOf({ ...end, wasSent, metered, ranMs: tool && ranMs, outputCap: this.#outputCap });
    this.allowed.settle({
      actual: use.ending && actualOf(use.ending),
      outcome,
      status: failure?.status ?? status,
      failure: failure?.reason,
      usage: use.metered?.usage,
      spendMicros: use.metered?.spendMicros,
      estimated: use.estimated,
      estimateError: use.error,
      isCut: use.isCut,
    });
  }
}
