// Adds the agents with the highest usage to the notices about shared budgets.

import type { HistoryReader } from '../../core/history/usage-history.ts';
import { type KeyUsage, type Notice, subjectOf } from '../../core/notices/notice.ts';
import { describeTopAgents, toTopAgentsQuery } from '../../core/notices/top-agents.ts';
import type { Clock } from '../runtime/clock.ts';
import { within } from '../runtime/wait.ts';

/** How long a new notice is delayed, so that the history includes the calls that caused it. */
export const HISTORY_LAG_MS = 5_000;

/** A notice is sent without agents if the history takes longer than this. */
const TIMEOUT_MS = 5_000;

const MAX_RUNNING = 8;

type Lookup = {
  readonly occasion: string;
  readonly dueMs: number;
  isStarted?: true;
  result?: { readonly sentence: string | undefined };
  /** The last notice that was returned for this subject. It stays active during the lookup for its next occasion. */
  shown: Notice | undefined;
};

export class AgentLookup {
  readonly #history: Pick<HistoryReader, 'query'>;
  readonly #clock: Clock;
  /** By subject. */
  #lookups = new Map<string, Lookup>();
  #running = 0;

  constructor(history: Pick<HistoryReader, 'query'>, clock: Clock) {
    this.#history = history;
    this.#clock = clock;
  }

  /**
   * Returns the notices with their agents. Call it repeatedly with all active notices: a notice is omitted until its
   * lookup has ended, unless `isLast` is set.
   */
  complete(notices: readonly Notice[], isLast: boolean): Notice[] {
    const before = this.#lookups;
    this.#lookups = new Map();
    return notices.flatMap((notice) => {
      const { spending, occasion } = notice;
      if (spending === undefined) return notice;
      const known = before.get(subjectOf(notice));
      const dueMs = this.#clock.nowMs() + HISTORY_LAG_MS;
      const lookup = known?.occasion === occasion ? known : { occasion, dueMs, shown: known?.shown };
      this.#lookups.set(subjectOf(notice), lookup);
      if (lookup.result === undefined && !isLast) void this.#runIfDue(lookup, spending);
      else lookup.shown = { ...notice, cause: `${notice.cause} ${lookup.result?.sentence ?? ''}`.trim() };
      return lookup.shown ?? [];
    });
  }

  async #runIfDue(lookup: Lookup, spending: KeyUsage): Promise<void> {
    const clock = this.#clock;
    if (lookup.isStarted || clock.nowMs() < lookup.dueMs || this.#running === MAX_RUNNING) return;
    lookup.isStarted = true;
    this.#running += 1;
    const query = toTopAgentsQuery(spending, clock.wallMs());
    let sentence: string | undefined;
    const read = this.#history.query(query).then(
      (rows) => {
        sentence = describeTopAgents(spending, query, rows);
      },
      // The replica itself reports an unavailable etcd.
      () => undefined,
    );
    await within(clock, TIMEOUT_MS, read);
    this.#running -= 1;
    lookup.result = { sentence };
  }
}
