// Applies the ladder for ignored waits to one call: it is held or denied if it repeats a denied call too early.

import { crc32 } from 'node:zlib';
import type { Call } from '../../../core/call/call.ts';
import type { CallContext } from '../../call/call-context.ts';
import type { DecidedCall } from '../../call/call-observer.ts';
import { type ClientHoldBounds, type HoldHost, longestHoldMs, RunawayHold } from './runaway-hold.ts';

type RepeatHost = HoldHost & {
  readonly hold: ClientHoldBounds;
  /** Passes the call on to its limits. */
  goOn(context: CallContext): void;
};

/**
 * The parts of a request that identify a repeat. An MCP request's body is left out, because a repeat has another id.
 */
export type RepeatParts = {
  readonly digest: number;
  readonly target: string;
  readonly body: Buffer | undefined;
};

export class RepeatedCall extends RunawayHold<RepeatHost> {
  /** Cleared once the call is decided, because it keeps the body in memory. */
  #toHash: (() => number) | undefined;

  /** Call this once. `toSent` is called only if some caller has been given a wait, or if this call is denied. */
  start(toSent: () => RepeatParts): void {
    if (this.host === undefined) return;
    const { call, hold } = this.host;
    let hash: number | undefined;
    const toHash = (): number => (hash ??= hashOf(call, toSent()));
    this.#toHash = toHash;
    const treatment = this.watch.judgeRepeat(call, toHash, longestHoldMs(hold));
    if (treatment === undefined) this.leave()?.goOn(this.context);
    else if ('denial' in treatment) this.deny(treatment.denial);
    else
      this.hold(treatment.forMs, treatment.cause, () => {
        this.watch.ladder.released(toHash());
        this.leave()?.goOn(this.context);
      });
  }

  override decided(call: DecidedCall): void {
    const { denial } = call;
    const toHash = this.#toHash;
    this.#toHash = undefined;
    const isCounted = denial?.reason !== 'LOOPING' && denial?.reason !== 'APPROVAL_PENDING';
    if (toHash !== undefined && denial?.class === 'THROTTLED' && isCounted)
      this.watch.ladder.denied(toHash(), denial.waitMs, this.context.clock.nowMs());
    super.decided(call);
  }
}

function hashOf({ method, args }: Call, { digest, target, body }: RepeatParts): number {
  return crc32(body ?? JSON.stringify(args ?? null), crc32(`${method} ${target}`, digest)) | 0;
}
