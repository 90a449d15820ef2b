// What the page reads and does at a replica.

import type { HistoryReader } from '../../core/history/usage-history.ts';
import type { PageSource, PageState } from '../../core/page/page-source.ts';
import { activeAt } from '../../core/stop/stop-act.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { Log } from '../../runtime/log.ts';
import { findSavedBudgets } from '../budgets/budget-routes.ts';
import type { ControlReplica } from '../control-replica.ts';
import { StopRegister } from '../stops/stop-register.ts';
import { actAndLog } from '../stops/stop-routes.ts';
import type { Store } from '../store/store.ts';
import { readPolicyEdits } from './policy-edits.ts';

export type PageParts = { readonly store: Store; readonly clock: Clock; readonly log: Log };

const NO_HISTORY: HistoryReader = { query: async () => [], revisions: async (spans) => spans.map(() => 0) };

/** It does nothing while nobody asks. */
export function createPageSource(replica: ControlReplica, { store, clock, log }: PageParts): PageSource {
  const stops = new StopRegister(store, clock);
  const { keeper } = replica.approvals;
  const state = async (): Promise<PageState> => {
    const { registry, sidecars } = replica.state;
    return {
      ...{ limits: [], omittedKeys: 0, agents: [] },
      revision: registry?.kind === 'current' ? registry.policies.revision : 0,
      sidecars: { connected: sidecars.length, silent: 0, behind: 0 },
      stops: activeAt(await stops.stops(), clock.wallMs()),
      approvals: (await keeper.list()).filter((approval) => approval.state === 'open'),
    };
  };
  return {
    history: NO_HISTORY,
    state,
    acts: async () => ({
      stops: await stops.history(),
      answers: await keeper.history(),
      budgets: await replica.budgets.history(),
      policies: await readPolicyEdits(store),
    }),
    stop: (act) => actAndLog(stops, act, log),
    answer: (answer) => keeper.answer(answer),
    findBudgets: (search) => findSavedBudgets(replica.budgetRules, store, search),
    changeBudget: (act) => replica.budgets.act(act),
  };
}
