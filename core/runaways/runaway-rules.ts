// The three rules that distinguish a runaway from a busy agent, applied to all model calls of a process. They process
// and store only numbers, never prompt text.

import { mix } from '../common/hash-string.ts';
import { Conversation, type ConversationTurn } from './conversation.ts';
import { EXPLOSION_WINDOW_MS, type Explosion, Family } from './family.ts';
import { RecentTable } from './recent-table.ts';
import type { RepetitionLoop } from './repetition.ts';
import { UpstreamErrorRun } from './upstream-error-run.ts';

export const RUNAWAY_RULES = ['nothing_new', 'hammering', 'explosion', 'ignored_wait'] as const;

/** The actions that can be taken on a call, mildest first. `stop` starts a quarantine. */
export const RUNAWAY_ACTS = ['note', 'hold', 'deny', 'stop'] as const;

/** A model call, as signed 32-bit hashes. */
export type HashedCall = {
  /** Hash of the caller and the first message. */
  readonly conversation: number;
  /** Hash of the upstream and the model. */
  readonly target: number;
  /** The conversation turn, or undefined if the call's history cannot be parsed. */
  readonly turn: ConversationTurn | undefined;
  /** The subagent's lineage, or undefined for a main agent. */
  readonly lineage: Lineage | undefined;
};

/** A subagent's ancestry, as hashes that are distinct across sessions. `parent` may be the main agent. */
export type Lineage = { readonly family: number; readonly agent: number; readonly parent: number };

/**
 * The result when a runaway rule matches a call. `isFirst` is true if users have not yet been notified of this runaway,
 * or of its stop.
 */
export type RunawayVerdict = {
  /** The conversation, the family, or the call that is repeated. */
  readonly subject: number;
  readonly isFirst: boolean;
} & (
  | {
      readonly rule: 'nothing_new';
      readonly act: 'note' | 'hold' | 'stop';
      readonly calls: number;
      /**
       * False if the results were merely similar to earlier ones, and may be real progress. The action is then a note.
       */
      readonly isCertain: boolean;
      /** Set if the call is held for repetition, rather than for a streak of known results. */
      readonly pattern?: RepetitionLoop['pattern'];
      readonly spentMicros: number;
      /** For a retry: the time since this call was first sent. */
      readonly waitedMs: number;
    }
  | { readonly rule: 'hammering'; readonly act: 'deny'; readonly forMs: number }
  | ({ readonly rule: 'explosion'; readonly act: 'hold' | 'stop'; readonly forMs: number } & Explosion)
  | {
      readonly rule: 'ignored_wait';
      readonly act: 'hold' | 'deny';
      readonly forMs: number;
      readonly calls: number;
    }
);

/** The verdicts of `RunawayRules`; the others come from `Ladder`. */
type RuleVerdict = Exclude<RunawayVerdict, { rule: 'ignored_wait' }>;

/**
 * Thresholds for the number of consecutive calls without new results. Agent runs that solved their task had at most 4
 * such calls in a row.
 */
const NOTE_AT = 4;
const HOLD_AT = 8;
const STOP_AT = 16;
/**
 * If results are only similar rather than identical, the model gets a note once per this many calls, and no other
 * action is taken.
 */
const DOUBT_EVERY = 8;

/** At least this many subjects of each kind are remembered, and at most twice as many. */
export const MAX_SUBJECTS = 8_192;

export class RunawayRules {
  readonly #conversations = new RecentTable<Conversation>(MAX_SUBJECTS);
  readonly #errorRuns = new RecentTable<UpstreamErrorRun>(MAX_SUBJECTS);
  readonly #families = new RecentTable<Family>(MAX_SUBJECTS);
  /** For each agent, whether a subagent started it. Agents that started with or during an explosion are not listed. */
  readonly #isNested = new RecentTable<boolean>(MAX_SUBJECTS);

  /**
   * Returns the subjects (conversation or agent family) whose quarantine would apply to this call. A family's
   * quarantine does not apply to agents that the main agent started earlier.
   */
  subjectsOf({ conversation, lineage }: HashedCall): number[] {
    const isSpared = lineage === undefined || this.#isNested.get(lineage.agent) === false;
    return isSpared ? [conversation] : [conversation, lineage.family];
  }

  /** Counts a call that is not stopped, and returns the strongest verdict. A `stop` resets its subject's count. */
  judge(call: HashedCall, nowMs: number, mayStop: boolean): RuleVerdict | undefined {
    const familyVerdict = call.lineage && this.#judgeFamily(call.lineage, nowMs, mayStop);
    if (familyVerdict?.act === 'stop') return familyVerdict;
    const pauseVerdict = this.#judgePause(call, nowMs);
    if (pauseVerdict !== undefined) return pauseVerdict;
    const turnVerdict = call.turn && this.#judgeTurn(call.conversation, call.turn, nowMs, mayStop);
    return turnVerdict === undefined || turnVerdict.act === 'note'
      ? (familyVerdict ?? turnVerdict)
      : turnVerdict;
  }

  /**
   * Records the provider's response status. Only 429 and 5xx count towards the "hammering" rule, because other errors
   * are client errors.
   */
  recordResponse(call: HashedCall, status: number, retryAfterMs: number | undefined, nowMs: number): void {
    const key = mix(call.conversation, call.target);
    if (status === 429 || status >= 500) {
      const run = this.#errorRuns.get(key) ?? this.#errorRuns.set(key, new UpstreamErrorRun());
      run.addError(nowMs, retryAfterMs);
    } else this.#errorRuns.delete(key);
  }

  /** Records the cost of a call. */
  spent(call: HashedCall, micros: number): void {
    const conversation = this.#conversations.get(call.conversation);
    if (conversation !== undefined && conversation.calls > 0) conversation.spentMicros += micros;
  }

  #judgeTurn(
    subject: number,
    turn: ConversationTurn,
    nowMs: number,
    mayStop: boolean,
  ): RuleVerdict | undefined {
    const conversation =
      this.#conversations.get(subject) ?? this.#conversations.set(subject, new Conversation());
    const doubts = conversation.recordTurn(turn, nowMs);
    const { score, spentMicros, sinceMs, repetition } = conversation;
    const loop = score < HOLD_AT ? repetition.loop : undefined;
    const isCertain = score >= NOTE_AT || loop !== undefined;
    if (!isCertain && (doubts === 0 || doubts % DOUBT_EVERY !== 0)) return undefined;
    const calls = isCertain ? conversation.calls : doubts;
    const act = loop === undefined ? actFor(score, mayStop) : 'hold';
    const isFirst = act !== 'note' && conversation.recordAction(act);
    const waitedMs = nowMs - sinceMs;
    return { rule: 'nothing_new', act, subject, isFirst, calls, isCertain, spentMicros, waitedMs, ...loop };
  }

  #judgePause({ conversation: subject, target }: HashedCall, nowMs: number): RuleVerdict | undefined {
    const run = this.#errorRuns.get(mix(subject, target));
    if (run === undefined || nowMs >= run.pausedUntilMs) return undefined;
    const isFirst = !run.isNotified;
    run.isNotified = true;
    return { rule: 'hammering', act: 'deny', subject, isFirst, forMs: run.pausedUntilMs - nowMs };
  }

  #judgeFamily(
    { family: subject, agent, parent }: Lineage,
    nowMs: number,
    mayStop: boolean,
  ): RuleVerdict | undefined {
    const wasNested = this.#isNested.get(agent);
    if (wasNested === false) return undefined;
    const family = this.#families.get(subject) ?? this.#families.set(subject, new Family());
    if (family.held !== undefined && nowMs >= family.held.untilMs) family.held = undefined;
    if (wasNested === undefined && family.held === undefined) {
      const isNested = this.#isNested.get(parent) !== undefined;
      const explosion = family.begin(isNested, nowMs);
      const forMs = EXPLOSION_WINDOW_MS;
      if (explosion === undefined) this.#isNested.set(agent, isNested);
      else if (mayStop)
        return { rule: 'explosion', act: 'stop', subject, isFirst: true, forMs, ...explosion };
      else family.held = { ...explosion, untilMs: nowMs + forMs, isNotified: false };
    }
    if (family.held === undefined) return undefined;
    const { agents, isNested, untilMs, isNotified } = family.held;
    family.held.isNotified = true;
    const forMs = untilMs - nowMs;
    return { rule: 'explosion', act: 'hold', subject, isFirst: !isNotified, forMs, agents, isNested };
  }
}

function actFor(score: number, mayStop: boolean): 'note' | 'hold' | 'stop' {
  if (score < HOLD_AT) return 'note';
  return score >= STOP_AT && mayStop ? 'stop' : 'hold';
}
