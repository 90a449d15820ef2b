// Tells a model, once in each conversation, that a budget with `tellModelAtPercent` is nearly spent.
//
// It also repeats the notes that the conversation already has, whatever the policies say now: without them the provider
// would miss its cache, or reject the model's signed reasoning.

import {
  type BudgetNote,
  fitLastResponse,
  isNearEnd,
  isStillTrue,
  keepRoom,
  type NoteOutcome,
  type WatchedBudget,
} from '../../../core/budget-notes/budget-note.ts';
import { RESUME_NOTE, toEndNote } from '../../../core/budget-notes/note-words.ts';
import type { Chain } from '../../../core/chain/chain.ts';
import type { CappedCall } from '../../../core/decide/output-cap.ts';
import { type Denial, policyLabel } from '../../../core/denial/denial.ts';
import { memberIdOf } from '../../../core/key/member-rules.ts';
import { type LimitRule, policyOf } from '../../../core/policy/plan.ts';
import type { Objection, OpenAdmission, PendingCall, StepRun } from '../../call/admission-step.ts';
import type { Governor } from '../../call/governor.ts';
import { findPlaces, type TurnPlaces } from '../../protocol/turns/note-places.ts';
import type { RecordStore } from '../model-tools/record-store.ts';
import { findNotes, type KeptNote, replaceNote } from './kept-notes.ts';

/** A note changes the call's estimate, which could in turn change the note. */
const MAX_REWRITES = 4;

type NoteMemory = {
  readonly store: RecordStore;
  /** The digests of the replies that were sent without a note. A fork may not add one there for its parent too. */
  readonly unnoted: Map<string, true>;
};

/** The notes of a request's conversation. */
type Conversation = {
  readonly key: string;
  readonly places: TurnPlaces | undefined;
  /** Those that the model has responded to, in order. */
  readonly earlier: readonly KeptNote[];
  /** The note that an earlier attempt of this request, or a fork of it, had in its last turn. */
  readonly attempted: KeptNote | undefined;
};

/** The step's state for one request. */
export class NotedCall implements StepRun {
  readonly #governor: Governor;
  readonly #memory: NoteMemory;
  readonly #admission: OpenAdmission;
  #conversation: Conversation | undefined;
  #budgets: readonly WatchedBudget[] = [];
  /** The note in the request's last turn. */
  #added: KeptNote | undefined;
  #report: BudgetNote | undefined;
  /** Describes the notes that the request has. */
  #written = '';
  #rewrites = 0;
  /** A follow-up request after withheld tool calls is built from the decided one, and so has its notes. */
  #isDecided = false;

  constructor(governor: Governor, memory: NoteMemory, admission: OpenAdmission) {
    this.#governor = governor;
    this.#memory = memory;
    this.#admission = admission;
  }

  judge(): Objection | undefined {
    const [call] = this.#admission.calls;
    if (this.#isDecided || call?.request.call.kind !== 'LLM' || call.reservations.length > 0)
      return undefined;
    const { chain } = this.#governor.check(call.request);
    this.#budgets = chain === undefined ? [] : this.#budgetsOf(chain);
    const objection = this.#update(call);
    if (objection === undefined && call.request.otherModels === undefined) this.#capOutput(call);
    return objection;
  }

  /** With a grant, owners report balances that this sidecar did not know. During a wait, a fork may have got a note. */
  confirm(): Objection | undefined {
    const [call] = this.#admission.calls;
    const own = call?.reservations[0];
    if (this.#isDecided || call?.request.call.kind !== 'LLM' || own === undefined) return undefined;
    const { chain, cap } = own.decision;
    this.#budgets = this.#budgets.map((budget) => {
      if (budget.balance !== undefined) return budget;
      const granted = this.#budgetsOf(chain, (cap ?? own.request).cost);
      return granted.find(({ rule }) => memberIdOf(rule) === memberIdOf(budget.rule)) ?? budget;
    });
    return this.#update(call);
  }

  decided(denial: Denial | undefined): void {
    const [call] = this.#admission.calls;
    if (this.#isDecided || call === undefined) return;
    if (denial === undefined) this.#keep();
    call.budgetNote = denial === undefined ? this.#report : this.#reportDenied(denial);
    this.#isDecided = true;
    this.#budgets = [];
  }

  #capOutput(call: PendingCall): void {
    const leastTokens = this.#admission.content.model?.leastOutputTokens ?? 1;
    for (const budget of this.#budgets) {
      if (this.#added?.told !== undefined) call.request = fitLastResponse(call.request, budget, leastTokens);
      else if (this.#conversation?.earlier.at(-1)?.told === undefined || this.#added !== undefined)
        call.request = keepRoom(call.request, budget);
    }
  }

  #budgetsOf(chain: Chain, granted?: CappedCall['cost']): WatchedBudget[] {
    return chain.rules.flatMap((rule, at) => {
      if (rule.tellModelAtPercent === undefined) return [];
      const balance = this.#governor.views.balance(chain, at, granted?.[chain.chargeAt[at] ?? 0]);
      return [{ rule, chain, at, balance }];
    });
  }

  /** Gives the request the notes that it needs now. Returns `rewritten` if they have changed. */
  #update(call: PendingCall): Objection | undefined {
    const { model } = this.#admission.content;
    if (this.#rewrites >= MAX_REWRITES) return undefined;
    this.#conversation = this.#readConversation(call);
    this.#added = this.#choose(call.request, this.#conversation);
    const notes = this.#conversation.earlier.concat(this.#added ?? []);
    const written = notes.map(({ at, text }) => `${at} ${text}`).join('\n');
    if (written === this.#written) return undefined;
    this.#written = written;
    this.#rewrites += 1;
    model?.keepNotes(notes);
    return { kind: 'rewritten' };
  }

  #readConversation({ request: { call } }: PendingCall): Conversation {
    const { turn } = this.#admission.content.model ?? {};
    const key = JSON.stringify([call.tenant, call.agent, turn?.opening]);
    const history = turn?.notes;
    const places = this.#conversation?.places ?? (history && findPlaces(history));
    const own = history === undefined ? [] : findNotes(this.#memory.store, key, history);
    const isAttempted = places !== undefined && (own.at(-1)?.at ?? -1) >= places.reply.at;
    return { key, places, attempted: isAttempted ? own.pop() : undefined, earlier: own };
  }

  /** The note for the request's last turn, if it needs one. */
  #choose(call: CappedCall, { earlier, attempted }: Conversation): KeptNote | undefined {
    const last = earlier.at(-1);
    const enforced = this.#budgets.filter(({ rule }) => !rule.shadow);
    const isTrue = ({ told }: Partial<KeptNote> = {}): boolean =>
      told !== undefined && enforced.some((budget) => isStillTrue(told, budget, call));
    const planned = [attempted, this.#added].find(isTrue);
    if (planned !== undefined) return planned;
    this.#report = undefined;
    if (isTrue(last)) return undefined;
    const due = enforced.find((budget) => isNearEnd(budget, call));
    if (due?.balance !== undefined) {
      const { rule, balance } = due;
      const place = this.#findPlace('told', rule);
      const told = { id: rule.id, left: balance.left };
      return place && { ...place, text: toEndNote(rule, told.left), told };
    }
    if (last?.told !== undefined) {
      const place = this.#findPlace('resumed', enforced.find(({ rule }) => rule.id === last.told?.id)?.rule);
      return place && { ...place, text: RESUME_NOTE };
    }
    const shadow = this.#budgets.find((budget) => isNearEnd(budget, call));
    this.#report = shadow && toReport('shadow', shadow.rule);
    return undefined;
  }

  /** Finds the place for a new note, and reports `outcome`, or why there is no place. */
  #findPlace(outcome: NoteOutcome, rule: LimitRule | undefined): Omit<KeptNote, 'text'> | undefined {
    const writer = this.#admission.content.model?.turn?.notes;
    const places = this.#conversation?.places;
    const isFork = places !== undefined && this.#memory.unnoted.has(places.reply.digest);
    const place = isFork ? { ...places.end, needsTurnEnd: true } : places?.reply;
    const { isAccepted, isSigned } = (place && writer?.inspect(place.at)) ?? {};
    const obstacle = place === undefined ? 'no-history' : 'not-accepted';
    this.#report = isAccepted ? toReport(outcome, rule, isSigned) : rule && toReport(obstacle, rule);
    return isAccepted ? place : undefined;
  }

  /** Saves the note before the request is sent. */
  #keep(): void {
    if (this.#conversation === undefined) return;
    const { key, places, attempted } = this.#conversation;
    const { store, unnoted } = this.#memory;
    if (places !== undefined && this.#added === undefined) unnoted.set(places.reply.digest, true);
    if (this.#added === attempted) return;
    replaceNote(store, key, attempted, this.#added);
    this.#governor.active.hasKeptNotes = true;
  }

  /** Undefined unless a budget ends a conversation whose model was never told. */
  #reportDenied({ reason, violations }: Denial): BudgetNote | undefined {
    if (reason !== 'BUDGET_EXHAUSTED' || this.#conversation?.earlier.at(-1)?.told !== undefined)
      return undefined;
    return this.#budgets
      .map(({ rule }) => toReport('no-room', rule))
      .find((note) =>
        violations.some(({ policy, limit }) => policyLabel(policy) === note.policy && limit === note.limit),
      );
  }
}

function toReport(outcome: NoteOutcome, rule: LimitRule | undefined, isSigned = false): BudgetNote {
  return { outcome, policy: rule ? policyLabel(policyOf(rule)) : '', limit: rule?.limit ?? '', isSigned };
}
