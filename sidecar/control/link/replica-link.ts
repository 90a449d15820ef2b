// One address of the control plane: connected, and connected again whenever the stream has ended.

import type { Welcome } from '../../../proto/gen/flyball/v1/control_service_pb.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { type Problem, toProblem } from '../../../runtime/problem.ts';
import { backoffMs } from './backoff.ts';
import type { ControlAccess } from './control-access.ts';
import { type ControlMessage, type Hello, ReplicaStream } from './replica-stream.ts';

/**
 * What becomes of a link whose replica has answered. spare: another one leads to the same replica, so this one rests until it is
 * connected anew. foreign: the replica follows another registry, and nothing that it says counts.
 */
export type Verdict = 'taken' | 'spare' | 'foreign';

/** What the links of a sidecar share. */
export type LinkContext = {
  readonly clock: Clock;
  readonly access: (address: string) => Promise<ControlAccess>;
  readonly hello: () => Hello;
  readonly welcomed: (welcome: Welcome) => Verdict;
  readonly received: (message: ControlMessage, stream: ReplicaStream) => void;
  /** The link is in another state, or its stream may be written to again. `problem`: why it is not connected any more. */
  readonly changed: (link: ReplicaLink, problem?: Problem) => void;
};

type LinkState =
  | { readonly kind: 'resting'; readonly replica: string | undefined }
  | {
      readonly kind: 'waiting';
      readonly timer: NodeJS.Timeout;
      readonly untilMs: number;
      readonly isForeign: boolean;
    }
  /** `stream` is undefined while files are read. */
  | { readonly kind: 'connecting'; readonly stream: ReplicaStream | undefined }
  | ({ readonly kind: 'connected'; readonly sinceMs: number } & Connection);

/** A stream to a replica that has said its name. */
export type Connection = { readonly stream: ReplicaStream; readonly replica: string };

/** A stream that lasted so long was not refused: its end is a first failure. */
const STEADY_MS = 10_000;

/** A replica that follows another registry is asked again as seldom as one that was never there. */
const FOREIGN_FAILURES = 10;

/** Keeps one stream, if it can. */
export class ReplicaLink {
  /** HOST:PORT. */
  readonly address: string;
  readonly #context: LinkContext;
  #state: LinkState = { kind: 'resting', replica: undefined };
  #failures = 0;
  /** It was connected for long before. */
  #isKnown = false;

  /** Rests until `connect`. */
  constructor(address: string, context: LinkContext) {
    this.address = address;
    this.#context = context;
  }

  /** Undefined while there is none. */
  get connection(): Connection | undefined {
    return this.#state.kind === 'connected' ? this.#state : undefined;
  }

  /** Does the replica follow another registry, as far as is known? */
  get isForeign(): boolean {
    return this.#state.kind === 'waiting' && this.#state.isForeign;
  }

  /** The replica to which another link leads too; undefined where this one does not rest for that. */
  get spareFor(): string | undefined {
    return this.#state.kind === 'resting' ? this.#state.replica : undefined;
  }

  /** Connects after so many milliseconds, and from then on by itself. Only while it rests. */
  connect(delayMs: number): void {
    this.#wait(delayMs, false);
  }

  /** Others say that the replica is there: where it waits for longer, it connects after so many milliseconds. */
  hurry(delayMs: number): void {
    const state = this.#state;
    if (state.kind !== 'waiting' || state.isForeign) return;
    if (state.untilMs <= this.#context.clock.nowMs() + delayMs) return;
    clearTimeout(state.timer);
    this.#wait(delayMs, false);
  }

  /** Ends the stream once the replica has taken what was sent, and rests. Never rejects. */
  close(): Promise<void> {
    return this.#rest(undefined);
  }

  #wait(delayMs: number, isForeign: boolean): void {
    const timer = setTimeout(() => void this.#open(), delayMs);
    this.#state = { kind: 'waiting', timer, untilMs: this.#context.clock.nowMs() + delayMs, isForeign };
  }

  async #rest(replica: string | undefined): Promise<void> {
    const state = this.#state;
    this.#state = { kind: 'resting', replica };
    if (state.kind === 'waiting') clearTimeout(state.timer);
    if (state.kind === 'connecting' || state.kind === 'connected') await state.stream?.close();
  }

  async #open(): Promise<void> {
    const { access, hello, received, changed } = this.#context;
    const opening: LinkState = { kind: 'connecting', stream: undefined };
    this.#state = opening;
    try {
      const read = await access(this.address);
      // It may have been closed meanwhile.
      if (this.#state !== opening) return;
      const stream = new ReplicaStream(this.address, read, hello(), {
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
      void this.#rest(replica);
      if (verdict === 'foreign') this.#wait(backoffMs(FOREIGN_FAILURES, Math.random(), 'unknown'), true);
    }
    this.#context.changed(this);
  }

  #failed(problem: Problem): void {
    const state = this.#state;
    const wasSteady = state.kind === 'connected' && this.#context.clock.nowMs() - state.sinceMs >= STEADY_MS;
    this.#failures = wasSteady ? 1 : this.#failures + 1;
    this.#isKnown ||= wasSteady;
    this.#wait(backoffMs(this.#failures, Math.random(), this.#isKnown ? 'known' : 'unknown'), false);
    this.#context.changed(this, problem);
  }
}
