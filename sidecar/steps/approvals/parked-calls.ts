// The calls that wait for a person's approval. Calls that get the same verdict form a group, and the group polls
// the approval store on behalf of all of them. They wait outside the decider, so they occupy no slot, share or place in
// a queue.
//
// Invariant: a group has at most one lookup in flight. Concurrent lookups would use the same claim id, so the approval
// store would give both the same approval.

import { randomUUID } from 'node:crypto';
import type { ApprovalVerdict, AskedQuestion, Question } from '../../../core/approvals/approval.ts';
import { MAX_OPEN } from '../../../core/approvals/approval-books.ts';
import { BoundedMap } from '../../../core/common/bounded-map.ts';
import { type ApprovalService, lookupKeyOf } from '../../../lib/admin/approval-keeper.ts';
import type { Clock, Timer } from '../../../lib/runtime/clock.ts';

/** The polling interval for verdicts. */
const POLL_MS = 250;

/** The maximum number of lookups per poll. More groups take turns, so that the load on the store stays the same. */
const MAX_POLLED = 64;

/** The pause between attempts to release a deferred call's approval, and their maximum number. */
const RELEASE_MS = 1_000;
const MAX_RELEASES = 3_600;

/**
 * Receives the result of a lookup. `verdict` is undefined if the lookup failed. `giveBack` releases a tool approval,
 * and is passed only to the call that claimed it.
 */
type ParkedCall = (verdict: ApprovalVerdict | undefined, giveBack?: () => void) => void;

/** What a call asks. See `ApprovalService.consult`. */
type Asking = { readonly question: Question; readonly toWholeCall?: (() => string) | undefined };

type Group = {
  readonly toWholeCall: Asking['toWholeCall'];
  /** The approval request of the newest call. The newest is used because the budget period may have changed. */
  question: Question;
  /** The waiting calls, in order of arrival. */
  readonly calls: Set<ParkedCall>;
  /**
   * The claim id. It is reused until an approval is claimed, so that a retry still finds the approval if the store's
   * reply was lost.
   */
  claim: string;
  isConsulting: boolean;
  /** When the last lookup began. */
  askedMs: number;
  /** Whether the last lookup got no verdict, in which case its claim may have taken an approval. */
  hasFailed?: boolean;
  /** The id of the approval request, if the last successful lookup found it open. */
  openId?: string | undefined;
};

export class ParkedCalls {
  readonly #service: ApprovalService;
  readonly #clock: Clock;
  readonly #opened: (question: Question, id: string) => void;
  readonly #groups = new Map<string, Group>();
  /** The ids of the most recent approval requests that were passed to `opened`. */
  readonly #announcedIds = new BoundedMap<true>(2 * MAX_OPEN);
  /**
   * Resolves when pending approval releases have finished. Lookups wait for it, so that a retried call finds the
   * released approval.
   */
  #givingBack: Promise<unknown> = Promise.resolve();
  #timer: Timer | undefined;
  /** Called when the list of `held` has changed, within one polling interval. */
  onHeldChange: (() => void) | undefined;
  #heldIds = '';

  /** `opened` is called once for each open approval request that has a waiting call in this sidecar. */
  constructor(service: ApprovalService, clock: Clock, opened: (question: Question, id: string) => void) {
    this.#service = service;
    this.#clock = clock;
    this.#opened = opened;
  }

  get size(): number {
    return [...this.#groups.values()].reduce((sum, { calls }) => sum + calls.size, 0);
  }

  /** Lists the open approval requests that a call is waiting for, in order of arrival. */
  held(): AskedQuestion[] {
    const held = [...this.#groups.values()].flatMap(({ question, calls, openId: id }) =>
      id === undefined || calls.size === 0 ? [] : { ...question, id },
    );
    return [...new Map(held.map((each) => [each.id, each])).values()];
  }

  /**
   * Parks a call and returns a function that removes it. The call gets no verdict before this returns.
   */
  park({ question, toWholeCall }: Asking, call: ParkedCall): () => void {
    const key = lookupKeyOf(question);
    const known = this.#groups.get(key);
    const group = known ?? {
      question,
      toWholeCall,
      calls: new Set(),
      claim: randomUUID(),
      isConsulting: false,
      askedMs: 0,
    };
    this.#groups.set(key, group);
    group.question = question;
    group.calls.add(call);
    this.#timer ??= this.#clock.every(POLL_MS, () => this.#poll());
    // Look up a tool call immediately. While it waits for a verdict, the other calls in its request keep their
    // approvals, and those approvals cannot be withdrawn.
    const isDue = known === undefined || (question.budget === undefined && !group.isConsulting);
    if (isDue) void this.#consult(key, group);
    return () => group.calls.delete(call);
  }

  #poll(): void {
    const idle = [...this.#groups].filter(([, { isConsulting }]) => !isConsulting);
    for (const [key, group] of idle) if (group.calls.size === 0) this.#forget(key, group);
    const due = idle.filter(([, { calls }]) => calls.size > 0).sort(([, a], [, b]) => a.askedMs - b.askedMs);
    for (const [key, group] of due.slice(0, MAX_POLLED)) void this.#consult(key, group);
    this.#noteHeld();
    if (this.#groups.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #noteHeld(): void {
    const before = this.#heldIds;
    this.#heldIds = this.held()
      .map(({ id }) => id)
      .join();
    if (this.#heldIds !== before) this.onHeldChange?.();
  }

  async #consult(key: string, group: Group): Promise<void> {
    const { question, claim, calls } = group;
    group.isConsulting = true;
    group.askedMs = this.#clock.nowMs();
    // The calls will request approval again for the new period.
    const isOver = this.#clock.wallMs() >= (question.budget?.endMs ?? Number.POSITIVE_INFINITY);
    const verdict = await this.#givingBack
      .then(() => (isOver ? undefined : this.#service.consult(question, claim, group.toWholeCall)))
      .catch(() => undefined);
    group.isConsulting = false;
    group.hasFailed = verdict === undefined;
    if (verdict !== undefined) this.#track(group, verdict);
    const isRaised = verdict?.kind === 'yes' && question.budget !== undefined;
    const isClaimed = verdict?.kind === 'yes' && !isRaised;
    if (isClaimed) this.#handOver(group, verdict);
    else notifyAll(group, verdict);
    // Delivering the verdict may have parked an identical call, which would already have started the next lookup.
    if (group.isConsulting) return;
    // Look up again for the remaining calls. They have no verdict yet, and they wait for one even past their deadlines.
    if (isClaimed && calls.size > 0) return this.#consult(key, group);
    // After a budget approval, its calls may be parked again immediately. Keeping the group prevents a busy loop of
    // lookups.
    if (calls.size === 0 && !isRaised) this.#forget(key, group);
  }

  #handOver(group: Group, yes: ApprovalVerdict): void {
    const { question, claim, calls } = group;
    group.claim = randomUUID();
    const giveBack = (): void => this.#release(question, claim);
    const [first] = calls;
    if (first === undefined) giveBack();
    else first(yes, giveBack);
  }

  /** Without a release, a deferred call would count as made, so that is repeated. Any other call needs approval again. */
  #release(question: Question, claim: string, attempt = 1): void {
    const given = this.#service.release(question.namespace, claim).catch(() => {
      if (question.isDeferred && attempt < MAX_RELEASES)
        this.#clock.after(RELEASE_MS, () => this.#release(question, claim, attempt + 1)).unref();
    });
    if (attempt === 1) this.#givingBack = this.#givingBack.then(() => given);
  }

  #forget(key: string, { question, claim, hasFailed }: Group): void {
    this.#groups.delete(key);
    if (hasFailed && question.isDeferred) this.#release(question, claim);
  }

  /** Records whether the group's request is open, and announces a new one. */
  #track(group: Group, { kind, id }: ApprovalVerdict): void {
    group.openId = kind === 'open' ? id : undefined;
    if (kind !== 'open' || this.#announcedIds.has(id)) return;
    this.#announcedIds.set(id, true);
    this.#opened(group.question, id);
  }
}

/** Calls may leave and join the group while it is being notified. */
function notifyAll({ calls }: Group, verdict: ApprovalVerdict | undefined): void {
  for (const call of [...calls]) if (calls.has(call)) call(verdict);
}
