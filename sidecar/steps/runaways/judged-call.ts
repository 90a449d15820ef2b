// Applies the runaway rules to one model call: judges it before any limit, may hold it, and tracks it to its end.

import type { Call } from '../../../core/call/call.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import type { HashedCall } from '../../../core/runaway/runaway-rules.ts';
import type { SettledCall } from '../../call/call-observer.ts';
import type { Fields } from '../../http1/fields.ts';
import type { ReadTurn } from '../../protocol/turns/turn-reader.ts';
import { type ClientHoldBounds, type HoldHost, longestHoldMs, RunawayHold } from './runaway-hold.ts';
import { toSeenCall } from './seen-call.ts';

type JudgedHost = HoldHost & {
  readonly hold: ClientHoldBounds;
  /** Passes the call on to its limits, with this body. */
  goOn(body: Buffer): void;
};

export class JudgedCall extends RunawayHold<JudgedHost> {
  #seen: HashedCall | undefined;
  /** The text for the response header `flyball-runaway`. */
  #headerText: string | undefined;

  /** To be called once, with the decoded body. */
  start(body: Buffer, turn: ReadTurn | undefined): void {
    if (this.host === undefined) return;
    const { call, hold } = this.host;
    this.#seen = toSeenCall(call, turn);
    const treatment = this.watch.judge(call, this.#seen, turn?.tool);
    if (treatment?.kind === 'deny') {
      this.deny(treatment.denial);
      return;
    }
    const note = treatment?.note;
    const sent = note === undefined ? body : (turn?.withNote(`[Flyball] ${note}`) ?? body);
    this.#headerText = treatment?.kind === 'hold' ? (note ?? treatment.cause.detail) : note;
    // Earlier holds count. Otherwise a client that times out and retries would never get through.
    const longestMs = longestHoldMs(hold);
    if (treatment?.kind !== 'hold' || treatment.waitedMs >= longestMs) this.leave()?.goOn(sent);
    else
      this.hold(longestMs - treatment.waitedMs, treatment.cause, (isReleased) => {
        if (isReleased) this.#headerText = undefined;
        this.leave()?.goOn(isReleased ? body : sent);
      });
  }

  /** Takes the provider's response head. Returns the header fields for the caller. */
  answered(status: number, fields: Fields): Fields {
    if (this.#seen !== undefined) this.watch.answered(this.#seen, status, fields);
    return this.#headerText === undefined ? fields : [...fields, 'flyball-runaway', this.#headerText];
  }

  override settled(call: SettledCall): void {
    if (this.#seen !== undefined) this.watch.spent(this.#seen, call.spendMicros ?? 0);
    super.settled(call);
  }

  protected override stopOf(call: Call): Denial | undefined {
    return this.#seen && this.watch.stopOf(call, this.#seen);
  }
}
