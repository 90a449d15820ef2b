// The connection to one address of the control plane. Reconnects with backoff whenever the stream ends.

import type { Clock, Timer } from '../../../lib/runtime/clock.ts';
import { type Problem, toProblem } from '../../../lib/runtime/problem.ts';
import type { Welcome } from '../../../proto/gen/flyball/v1/control_service_pb.ts';
import type { StreamAccess } from './control-access.ts';
import { type ControlMessage, type Hello, ReplicaStream } from './replica-stream.ts';

/**
 * Why a replica's messages are ignored.
 * - `foreign`: it uses another registry.
 * - `outdated`: it is older than version 0.7.
 */
export type ReplicaRejection = 'foreign' | 'outdated';

/**
 * What happens to a link after its replica's welcome.
 * - `taken`: the link is used.
 * - `spare`: another link leads to the same replica, so this one stays idle until `connect` is called again.
 * - a `ReplicaRejection`: the stream is closed, and the link tries again later.
 */
export type LinkVerdict = 'taken' | 'spare' | ReplicaRejection;

/** State shared by all links of a sidecar. */
export type LinkContext = {
  readonly clock: Clock;
  readonly access: (address: string) => Promise<StreamAccess>;
  readonly hello: () => Hello;
  readonly welcomed: (welcome: Welcome) => LinkVerdict;
  readonly received: (message: ControlMessage, stream: ReplicaStream) => void;
  /** The time to add to the link's backoff after a failure. */
  readonly extraBackoffMs: (link: ReplicaLink) => number;
  /** Called when the link changes state, or its stream is writable again. `problem` is why it disconnected. */
  readonly changed: (link: ReplicaLink, problem?: Problem) => void;
};

type LinkState =
  | { readonly kind: 'resting'; readonly replica: string | undefined }
  | {
      readonly kind: 'waiting';
      readonly timer: Timer;
      readonly untilMs: number;
      readonly rejection: ReplicaRejection | undefined;
    }
  /** `stream` is undefined while the credentials are read. */
  | { readonly kind: 'connecting'; readonly stream: ReplicaStream | undefined }
  | ({ readonly kind: 'connected'; readonly sinceMs: number } & ReplicaConnection);

/** A stream to a replica that has sent its name. */
export type ReplicaConnection = { readonly stream: ReplicaStream; readonly replica: string };

/** A stream that lasted this long was healthy, so its end resets the backoff. */
const STEADY_MS = 10_000;

/** A rejected replica is treated as having failed this many times, so that it is retried with the longest backoff. */
const REJECTED_FAILURES = 10;

const FIRST_MS = 1_000;

/**
 * The maximum backoff. It is shorter for a replica that was connected before, so that its sidecars reconnect quickly.
 */
export const MAX_BACKOFF_MS = { known: 5_000, unknown: 15_000 };

/** Keeps one stream to an address open, reconnecting when it ends. */
export class ReplicaLink {
  /** The replica's address, as HOST:PORT. */
  readonly address: string;
  readonly #context: LinkContext;
  #state: LinkState = { kind: 'resting', replica: undefined };
  #failures = 0;
  /** True once a stream to this address has lasted STEADY_MS. */
  #isKnown = false;

  /** The link is idle until `connect` is called. */
  constructor(address: string, context: LinkContext) {
    this.address = address;
    this.#context = context;
  }

  /** The current connection; undefined while disconnected. */
  get connection(): ReplicaConnection | undefined {
    return this.#state.kind === 'connected' ? this.#state : undefined;
  }

  /** Why the last attempt rejected the replica; undefined if it did not. */
  get rejection(): ReplicaRejection | undefined {
    return this.#state.kind === 'waiting' ? this.#state.rejection : undefined;
  }

  /**
   * If this link is idle because another link reaches the same replica, the name of that replica. Otherwise undefined.
   */
  get spareFor(): string | undefined {
    return this.#state.kind === 'resting' ? this.#state.replica : undefined;
  }

  /** Connects after the delay, and reconnects from then on. Call it only while the link is idle. */
  connect(delayMs: number): void {
    this.#wait(delayMs);
  }

  /** Shortens the backoff to `delayMs`. Call it when other replicas have announced this link's replica. */
  shortenBackoff(delayMs: number): void {
    const state = this.#state;
    if (state.kind !== 'waiting' || state.rejection !== undefined) return;
    if (state.untilMs <= this.#context.clock.nowMs() + delayMs) return;
    state.timer.cancel();
    this.#wait(delayMs);
  }

  /** Closes the stream once the replica has received what was sent, and leaves the link idle. Never rejects. */
  close(): Promise<void> {
    return this.#becomeIdle(undefined);
  }

  #wait(delayMs: number, rejection?: ReplicaRejection): void {
    const timer = this.#context.clock.after(delayMs, () => void this.#open());
    this.#state = { kind: 'waiting', timer, untilMs: this.#context.clock.nowMs() + delayMs, rejection };
  }

  async #becomeIdle(replica: string | undefined): Promise<void> {
    const state = this.#state;
    this.#state = { kind: 'resting', replica };
    if (state.kind === 'waiting') state.timer.cancel();
    if (state.kind === 'connecting' || state.kind === 'connected') await state.stream?.close();
  }

  async #open(): Promise<void> {
    const { access, hello, received, changed, clock } = this.#context;
    const opening: LinkState = { kind: 'connecting', stream: undefined };
    this.#state = opening;
    try {
      const read = await access(this.address);
      // The link may have been closed meanwhile.
      if (this.#state !== opening) return;
      const options = { target: this.address, access: read, hello: hello(), clock };
      const stream = new ReplicaStream(options, {
        welcomed: (welcome) => this.#welcomed(stream, welcome),
        received: (message) => received(message, stream),
        drained: () => changed(this),
        ended: (problem) => this.#failed(problem),
      });
      this.#state = { kind: 'connecting', stream };
    } catch (error) {
      if (this.#state === opening) this.#failed(toProblem(error));
    }
  }

  #welcomed(stream: ReplicaStream, welcome: Welcome): void {
    const { replica } = welcome;
    const verdict = this.#context.welcomed(welcome);
    if (verdict === 'taken') {
      this.#state = { kind: 'connected', stream, replica, sinceMs: this.#context.clock.nowMs() };
    } else {
      void this.#becomeIdle(replica);
      if (verdict !== 'spare') this.#wait(backoffMs(REJECTED_FAILURES, Math.random(), 'unknown'), verdict);
    }
    this.#context.changed(this);
  }

  #failed(problem: Problem): void {
    const state = this.#state;
    const wasSteady = state.kind === 'connected' && this.#context.clock.nowMs() - state.sinceMs >= STEADY_MS;
    this.#failures = wasSteady ? 1 : this.#failures + 1;
    this.#isKnown ||= wasSteady;
    const delayMs = backoffMs(this.#failures, Math.random(), this.#isKnown ? 'known' : 'unknown');
    this.#wait(delayMs + this.#context.extraBackoffMs(this));
    this.#context.changed(this, problem);
  }
}

/**
 * Returns the delay in milliseconds before the next attempt, after `failures` consecutive failures. `chance` is random
 * in [0, 1), so that thousands of sidecars do not reconnect simultaneously. The first delays are uniform up to a
 * growing bound ("full jitter", Brooker 2015). Later attempts use a fixed interval, because the sidecars are already
 * spread out by then.
 */
export function backoffMs(failures: number, chance: number, replica: keyof typeof MAX_BACKOFF_MS): number {
  const boundMs = FIRST_MS * 2 ** (failures - 1);
  const longestMs = MAX_BACKOFF_MS[replica];
  return boundMs < longestMs ? Math.floor(chance * boundMs) : longestMs;
}
