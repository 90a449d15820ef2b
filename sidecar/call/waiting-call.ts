// A call that is not decided yet: what it waits for, for how long it has, and what owners of shared limits have granted it.

import type { DecideRequest, SharedTerms } from '../../core/chain/decide-request.ts';
import type { FinalDecision } from '../../core/decide/decision.ts';
import { lowerOutput } from '../../core/decide/output-cap.ts';
import { UNSENT } from '../../core/decide/settlement.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { OpenCall } from './open-calls.ts';
import type { Grant, SharedAnswer } from './shared-limits.ts';
import type { Waited } from './waited.ts';

/** Times are whole monotonic milliseconds. */
export class WaitingCall implements OpenCall {
  place = -1;
  readonly decided: (decision: FinalDecision, waited: Waited) => void;
  #grants: Grant[] = [];
  /** What `grants` are for. */
  #granted: readonly LimitRule[] = [];
  /** What was granted and given back. */
  #givenBack: readonly LimitRule[] = [];
  #heldSinceMs = 0;
  #heldBy: LimitRule | undefined;
  readonly #sinceMs: number;
  #request: DecideRequest;
  #askedMs = 0;
  #askingSinceMs: number | undefined;
  #stop: () => boolean = () => false;

  constructor(request: DecideRequest, decided: WaitingCall['decided'], nowMs: number) {
    this.#request = request;
    this.decided = decided;
    this.#sinceMs = nowMs;
  }

  /** What is to be decided, with what is known of shared limits by now. */
  get request(): DecideRequest {
    return this.#request;
  }

  /** What owners have set aside for it. */
  get grants(): readonly Grant[] {
    return this.#grants;
  }

  /** It waits for something from now on. `stop` ends that, and returns false if it was over. */
  waitsFor(stop: () => boolean): void {
    this.#stop = stop;
  }

  /** It was granted a cap of so many output tokens, by owners or here: from now on it asks for no more. */
  lower(tokens: number): void {
    this.#request = lowerOutput(this.#request, tokens);
  }

  /** Owners are being asked. */
  asks(nowMs: number): void {
    this.#askingSinceMs = nowMs;
  }

  /** They have answered about these rules. */
  answered(answer: SharedAnswer, rules: readonly LimitRule[], nowMs: number): void {
    const tookMs = nowMs - (this.#askingSinceMs ?? nowMs);
    this.#askingSinceMs = undefined;
    this.#askedMs += Math.max(0, tookMs - answer.heldMs);
    if (answer.kind === 'refused') return;
    this.#grants.push(answer.grant);
    this.#granted = [...this.#granted, ...rules.filter((rule) => !answer.alone.includes(rule))];
    const { maxHoldMs, terms } = this.#request;
    this.#request = {
      ...this.#request,
      maxHoldMs: Math.max(0, maxHoldMs - tookMs),
      terms: toTerms(terms, rules, answer),
    };
    this.lower(answer.outputCap);
  }

  /**
   * It is held here, for this limit. What owners set aside is given back: it counts as used now, and would go out later beside what has come back
   * since.
   */
  giveBack(heldBy: LimitRule | undefined, nowMs: number): void {
    this.#heldBy ??= heldBy;
    this.release();
    this.#grants = [];
    this.#givenBack = [...this.#givenBack, ...this.#granted];
    this.#granted = [];
    this.#heldSinceMs = nowMs;
  }

  /** The rules whose owners must be asked once more, now that it is not held any more; each once. */
  takeGivenBack(nowMs: number): readonly LimitRule[] {
    const rules = this.#givenBack;
    if (rules.length === 0) return rules;
    this.#givenBack = [];
    const maxHoldMs = Math.max(0, this.#request.maxHoldMs - (nowMs - this.#heldSinceMs));
    this.#request = { ...this.#request, maxHoldMs };
    return rules;
  }

  /** Ends the wait. How long it was; undefined if the call was decided already. */
  giveUp(nowMs: number): Waited | undefined {
    const wasWaiting = this.#stop();
    this.#stop = () => false;
    if (!wasWaiting) return undefined;
    this.release();
    return this.waited(nowMs);
  }

  /** It will not be sent: owners take back what they set aside. */
  release(): void {
    for (const grant of this.#grants) grant.settle(UNSENT);
  }

  /** How long it has waited by now. */
  waited(nowMs: number): Waited {
    const askedMs = this.#askedMs + nowMs - (this.#askingSinceMs ?? nowMs);
    return { askedMs, heldMs: nowMs - this.#sinceMs - askedMs, heldBy: this.#heldBy };
  }
}

/** What is known of shared limits once these were asked for too. */
export function toTerms(
  earlier: SharedTerms | undefined,
  asked: readonly LimitRule[],
  { alone, whole }: Extract<SharedAnswer, { kind: 'granted' }>,
): SharedTerms {
  const known = earlier?.kind === 'granted' ? earlier : undefined;
  const rules = new Set(known?.rules);
  const own = new Set(known?.alone);
  for (const { id } of asked) rules.add(id);
  // What was granted before a hold has been given back.
  for (const { id } of alone) rules.delete(id);
  for (const { id } of whole) own.add(id);
  return { kind: 'granted', rules, alone: own };
}
