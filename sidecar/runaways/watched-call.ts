// One model call under the rules for runaways: judged before any limit sees it, maybe held, and followed to its end.

import type { Call } from '../../core/call.ts';
import type { Refusal } from '../../core/refusal.ts';
import type { SeenCall } from '../../core/runaway/runaway-rules.ts';
import type { CallContext } from '../call/call-context.ts';
import type { AbandonedCall, CallObserver, DecidedCall, SettledCall } from '../call/call-observer.ts';
import { type Denial, deny } from '../call/deny.ts';
import type { CallRequest } from '../call/pending-call.ts';
import { AT_ONCE, type Cause, type Waited } from '../call/waited.ts';
import type { Fields } from '../http1/fields.ts';
import type { TurnDialect } from '../protocol/turns/turn-dialect.ts';
import { readTurn } from '../protocol/turns/turn-reader.ts';
import type { RunawayWatch } from './runaway-watch.ts';
import { toSeenCall } from './seen-call.ts';

/** The exchange that a watched call belongs to. At most one of its methods is called, once. */
export type WatchHost = {
  readonly call: Call;
  /** The headers of its request. */
  readonly fields: Fields;
  /** How long its client may be held. */
  readonly hold: Pick<CallRequest, 'maxHoldMs' | 'patienceMs'>;
  /** Its limits are to decide it, with this body. */
  goOn(body: Buffer): void;
  answer(denial: Denial): void;
};

type Hold = {
  readonly timer: NodeJS.Timeout;
  readonly sinceMs: number;
  readonly cause: Cause;
  release(): void;
};

export class WatchedCall implements CallObserver {
  /** To decide it with: its records then have the hold, and the rules learn what it cost. */
  readonly context: CallContext;
  readonly #observer: CallObserver;
  readonly #watch: RunawayWatch;
  /** Undefined once it has been told: it keeps the body, and a call in the background keeps this object. */
  #host: WatchHost | undefined;
  #seen: SeenCall | undefined;
  #hold: Hold | undefined;
  #waited = AT_ONCE;
  /** For the head of the answer. */
  #said: string | undefined;

  constructor(context: CallContext, watch: RunawayWatch, host: WatchHost) {
    this.context = { ...context, observer: this };
    this.#observer = context.observer;
    this.#watch = watch;
    this.#host = host;
  }

  get isHeld(): boolean {
    return this.#hold !== undefined;
  }

  /** To be called once, with the decoded body. */
  start(body: Buffer, dialect: TurnDialect | undefined): void {
    if (this.#host === undefined) return;
    const { call, fields, hold } = this.#host;
    const turn = dialect && readTurn(body, dialect);
    this.#seen = toSeenCall(call, fields, turn);
    const treatment = this.#watch.judge(call, this.#seen, turn?.tool);
    if (treatment?.kind === 'deny') {
      this.#deny(treatment.refusal);
      return;
    }
    const note = treatment?.note;
    const sent = note === undefined ? body : (turn?.withNote(`[Flyball] ${note}`) ?? body);
    this.#said = treatment?.kind === 'hold' ? (note ?? treatment.cause.detail) : note;
    // A client that gives up sooner and sends it again would never get through if each hold began anew.
    const longestMs = Math.min(hold.maxHoldMs, hold.patienceMs ?? hold.maxHoldMs);
    if (treatment?.kind !== 'hold' || treatment.waitedMs >= longestMs) {
      this.#leave()?.goOn(sent);
      return;
    }
    const timer = setTimeout(() => this.#leave()?.goOn(sent), longestMs - treatment.waitedMs);
    const release = (): void => {
      this.#said = undefined;
      this.#leave()?.goOn(body);
    };
    this.#hold = { timer, release, sinceMs: this.context.clock.nowMs(), cause: treatment.cause };
    this.#watch.held.add(release);
  }

  /** Denies it if it is held. */
  stop(refusal: Refusal): void {
    if (this.isHeld) this.#deny(refusal);
  }

  /** The same where a stop holds for it. */
  denyIfStopped(): void {
    const refusal = this.#hold && this.#host && this.#seen && this.#watch.stopOf(this.#host.call, this.#seen);
    if (refusal !== undefined) this.#deny(refusal);
  }

  /** The caller has gone. Nothing happens unless the call is held. */
  abandon(): void {
    const host = this.#hold && this.#leave();
    if (host === undefined) return;
    const { governor, nextDecisionId } = this.context;
    this.abandoned({ id: nextDecisionId(), call: host.call, revision: governor.revision, waited: AT_ONCE });
  }

  /** The provider has answered with this head. Returns the fields for the caller. */
  answered(status: number, fields: Fields): Fields {
    if (this.#seen !== undefined) this.#watch.answered(this.#seen, status, fields);
    return this.#said === undefined ? fields : [...fields, 'flyball-runaway', this.#said];
  }

  decided(call: DecidedCall): void {
    this.#observer.decided(this.#withHold(call));
  }

  abandoned(call: AbandonedCall): void {
    this.#observer.abandoned(this.#withHold(call));
  }

  settled(call: SettledCall): void {
    if (this.#seen !== undefined) this.#watch.spent(this.#seen, call.spendMicros ?? 0);
    this.#observer.settled(call);
  }

  #deny(refusal: Refusal): void {
    const host = this.#leave();
    host?.answer(deny(this.context, { call: host.call, refusal }));
  }

  /** Ends its hold, if it has one. Returns who is to be told. */
  #leave(): WatchHost | undefined {
    const [host, hold] = [this.#host, this.#hold];
    this.#host = undefined;
    this.#hold = undefined;
    if (hold !== undefined) {
      clearTimeout(hold.timer);
      this.#watch.held.delete(hold.release);
      this.#waited = { heldMs: this.context.clock.nowMs() - hold.sinceMs, askedMs: 0, heldFor: hold.cause };
    }
    return host;
  }

  /** Once: a model that is asked again was not held again. */
  #withHold<Told extends { readonly waited: Waited }>(told: Told): Told {
    const { heldMs, heldFor } = this.#waited;
    if (heldFor === undefined) return told;
    this.#waited = AT_ONCE;
    return { ...told, waited: { ...told.waited, heldMs: told.waited.heldMs + heldMs, heldFor } };
  }
}
