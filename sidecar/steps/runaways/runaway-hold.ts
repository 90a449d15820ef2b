// The base class for a call that a runaway rule may hold or deny before any limit is checked.

import type { Call } from '../../../core/call/call.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import type { CallContext } from '../../call/call-context.ts';
import type { AbandonedCall, CallObserver, DecidedCall, SettledCall } from '../../call/call-observer.ts';
import type { CallRequest } from '../../call/call-request.ts';
import { deny, type RecordedDenial } from '../../call/deny.ts';
import { AT_ONCE, type HoldCause, type Waited } from '../../call/waited.ts';
import type { RunawayWatch } from './runaway-watch.ts';

/** The exchange that the call belongs to. At most one of its methods is called, once. */
export type HoldHost = { readonly call: Call; answer(recorded: RecordedDenial): void };

export type ClientHoldBounds = Pick<CallRequest, 'maxHoldMs' | 'patienceMs'>;

type Hold = {
  readonly timer: NodeJS.Timeout;
  readonly sinceMs: number;
  readonly cause: HoldCause;
  release(): void;
};

/** How long a client may be held. */
export function longestHoldMs({ maxHoldMs, patienceMs = maxHoldMs }: ClientHoldBounds): number {
  return Math.min(maxHoldMs, patienceMs);
}

export abstract class RunawayHold<Host extends HoldHost> implements CallObserver {
  /** The context with which to decide the call. Its records then include the hold, and the rules see the outcome. */
  readonly context: CallContext;
  protected readonly watch: RunawayWatch;
  /** Cleared once the host is notified. The host keeps the body in memory, and a background call keeps this object. */
  protected host: Host | undefined;
  readonly #observer: CallObserver;
  #hold: Hold | undefined;
  #waited = AT_ONCE;

  constructor(context: CallContext, watch: RunawayWatch, host: Host) {
    this.context = { ...context, observer: this };
    this.#observer = context.observer;
    this.watch = watch;
    this.host = host;
  }

  get isHeld(): boolean {
    return this.#hold !== undefined;
  }

  /** Denies the call if it is held. */
  stop(denial: Denial): void {
    if (this.isHeld) this.deny(denial);
  }

  /** Denies the call if it is held and a stop matches it. */
  denyIfStopped(): void {
    const denial = this.#hold && this.host && this.stopOf(this.host.call);
    if (denial !== undefined) this.deny(denial);
  }

  /** The caller has disconnected. Nothing happens unless the call is held. */
  abandon(): void {
    const host = this.#hold && this.leave();
    if (host === undefined) return;
    const { governor, nextDecisionId } = this.context;
    this.abandoned({ id: nextDecisionId(), call: host.call, revision: governor.revision, waited: AT_ONCE });
  }

  decided(call: DecidedCall): void {
    this.#observer.decided(this.#withHold(call));
  }

  abandoned(call: AbandonedCall): void {
    this.#observer.abandoned(this.#withHold(call));
  }

  settled(call: SettledCall): void {
    this.#observer.settled(call);
  }

  protected stopOf(call: Call): Denial | undefined {
    return this.context.governor.stops.denialOf(call);
  }

  /** Calls `goOn` after `holdMs`. If policies stop holding calls before that, calls it at once with `isReleased`. */
  protected hold(holdMs: number, cause: HoldCause, goOn: (isReleased: boolean) => void): void {
    const release = (): void => goOn(true);
    const timer = setTimeout(goOn, holdMs, false);
    this.#hold = { timer, release, cause, sinceMs: this.context.clock.nowMs() };
    this.watch.held.add(release);
  }

  protected deny(denial: Denial): void {
    const host = this.leave();
    host?.answer(deny(this.context, { call: host.call, denial }));
  }

  /** Ends the hold, if there is one. Returns the host to notify. */
  protected leave(): Host | undefined {
    const [host, hold] = [this.host, this.#hold];
    this.host = undefined;
    this.#hold = undefined;
    if (hold !== undefined) {
      clearTimeout(hold.timer);
      this.watch.held.delete(hold.release);
      this.#waited = { heldMs: this.context.clock.nowMs() - hold.sinceMs, askedMs: 0, heldFor: hold.cause };
    }
    return host;
  }

  /** Adds the hold to the first record only. A repeated call to the model was not held again. */
  #withHold<CallEvent extends { readonly waited: Waited }>(event: CallEvent): CallEvent {
    const { heldMs, heldFor } = this.#waited;
    if (heldFor === undefined) return event;
    this.#waited = AT_ONCE;
    return { ...event, waited: { ...event.waited, heldMs: event.waited.heldMs + heldMs, heldFor } };
  }
}
