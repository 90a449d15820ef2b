// What an owner has granted. Nothing is told before it is saved what it spends, and what is under way takes room until it has
// arrived.

import type { Chain } from '../../chain/chain.ts';
import { RESERVATION_DEADLINE_MS } from '../../chain/engine.ts';
import type { Decider } from '../../decide/decider.ts';
import type { FinalDecision } from '../../decide/decision.ts';
import type { DueUse } from '../../key/durable-use.ts';
import { GRANT_MEMORY_MS } from '../protocol/clocks.ts';
import type { Ask } from '../protocol/reserve-messages.ts';
import { type Grant, heldMsOf, type OpenAsk } from './reserve-requests.ts';

/** While more records than this are being written, what is due is not worked out anew for each report. */
const MANY_RECORDS = 1_024;

/** See above. Time is whole monotonic milliseconds. */
export class Grants {
  readonly #decider: Decider;
  /** Nobody was told of them yet. */
  readonly #unsaved = new Set<OpenAsk>();
  /** In the order in which they are over. */
  readonly #underWay: { readonly open: OpenAsk; readonly untilMs: number }[] = [];
  #isSaving = false;
  #due: DueUse | undefined;

  constructor(decider: Decider) {
    this.#decider = decider;
  }

  /** An ask was admitted. */
  add(open: OpenAsk, decision: Extract<FinalDecision, { kind: 'allow' }>, nowMs: number): void {
    const { reservation, chain, cap } = decision;
    this.#decider.withhold(reservation, nowMs);
    open.isWithheld = true;
    const limits = this.#decider
      .standings(chain, nowMs)
      .map(({ rule, remaining }) => ({ rule: rule.id, remaining }));
    const given = { id: open.ask.id, heldMs: heldMsOf(open, nowMs) };
    open.state = {
      ...{ kind: 'granted', reservation, chain },
      answer: { kind: 'granted', ...given, asOf: 0, limits, outputCap: cap?.tokens },
    };
    this.#unsaved.add(open);
  }

  /** What the sidecar was told of this ask, for it may not have arrived; undefined for nothing. */
  toldOf(open: OpenAsk): Grant | undefined {
    return open.state.kind === 'granted' && !this.#unsaved.has(open) ? open.state.answer : undefined;
  }

  /** The sidecar has used what it was granted, or never will. */
  letGo(open: OpenAsk | undefined, nowMs: number): void {
    if (open?.isWithheld !== true || open.state.kind !== 'granted') return;
    open.isWithheld = false;
    this.#decider.release(open.state.reservation, nowMs);
  }

  /** Lets go of what is too old to be used. */
  letGoOld(nowMs: number): void {
    while (this.#underWay[0] !== undefined && this.#underWay[0].untilMs <= nowMs)
      this.letGo((this.#underWay.shift() as { open: OpenAsk }).open, nowMs);
  }

  /** Long calls of a sidecar that was heard then go on. */
  renew({ state }: OpenAsk, heardMs: number, nowMs: number): void {
    if (state.kind === 'granted')
      this.#decider.renew(state.reservation, heardMs + RESERVATION_DEADLINE_MS - nowMs, nowMs);
  }

  /** The ask is over. `used`: undefined for as much as was reserved. */
  end(open: OpenAsk, used: readonly number[] | undefined, nowMs: number): void {
    this.#unsaved.delete(open);
    this.letGo(open, nowMs);
    const { state, ask } = open;
    if (state.kind !== 'granted') return;
    this.#decider.settle(state.reservation, used && [...used], nowMs);
    this.#countUse(state.chain, ask, used, nowMs);
  }

  /** Grants that may be told now, as their use is saved; each once. `seqOf`: the newest report of a sidecar. */
  takeSaved(seqOf: (sidecar: string) => number, nowMs: number): readonly OpenAsk[] {
    const isLongSave = this.#isSaving && (this.#due?.records.length ?? 0) > MANY_RECORDS;
    if (!isLongSave) this.#due = this.#decider.dueUse(nowMs);
    const saved: OpenAsk[] = [];
    for (const open of this.#unsaved) {
      const { state } = open;
      if (state.kind !== 'granted') throw new Error('only what is granted waits to be saved');
      if (this.#due !== undefined && this.#decider.isUnsaved(state.chain)) continue;
      this.#unsaved.delete(open);
      open.state = { ...state, answer: { ...state.answer, asOf: seqOf(open.sidecar) } };
      this.#underWay.push({ open, untilMs: nowMs + GRANT_MEMORY_MS });
      saved.push(open);
    }
    return saved;
  }

  /** See `ShardOwner.takeDueUse`. */
  takeDueUse(): DueUse | undefined {
    if (this.#isSaving || this.#due === undefined) return undefined;
    this.#isSaving = true;
    return this.#due;
  }

  /** It is written. */
  useSaved(due: DueUse): void {
    this.#isSaving = false;
    this.#decider.useSaved(due);
  }

  /** It could not be written. Returns the grants that waited for it and must end: all but those of calls that run already. */
  useNotSaved(): readonly OpenAsk[] {
    this.#isSaving = false;
    return [...this.#unsaved].filter(({ ask }) => !ask.isRunning);
  }

  #countUse(
    { slots, unitAt, chargeAt }: Chain,
    { cost }: Ask,
    used: readonly number[] | undefined,
    nowMs: number,
  ): void {
    slots.forEach((slot, at) => {
      const units = used === undefined ? cost[chargeAt[at] as number] : used[unitAt[at] as number];
      this.#decider.ownerBuckets.countUse(slot, units as number, nowMs);
    });
  }
}
