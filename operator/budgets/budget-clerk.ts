// Does the acts that wait in the register, as far as this replica owns their budgets.

import { setTimeout as pause } from 'node:timers/promises';
import { partsOfRule } from '../../core/extra/budget-name.ts';
import { shardOf } from '../../core/lease/protocol/shard.ts';
import type { Log } from '../../runtime/log.ts';
import type { ControlMetrics } from '../metrics.ts';
import { claimKey } from '../membership/cluster-layout.ts';
import type { OwnedShard } from '../shards/owned-shard.ts';
import type { AskedAct, BudgetRegister } from './budget-register.ts';

export type BudgetClerkOptions = {
  readonly register: BudgetRegister;
  readonly log: Log;
  readonly metrics: Pick<ControlMetrics, 'budgetActs'>;
  /** Undefined where this replica does not own it. */
  ownedShard(shard: number): Pick<OwnedShard, 'epoch' | 'changeBudget'> | undefined;
};

/** While acts wait, this replica may become their owner. */
const AGAIN_MS = 100;

/** One act at a time, in their order. */
export class BudgetClerk {
  readonly #options: BudgetClerkOptions;
  #isAsked = false;
  #isWorking = false;

  constructor(options: BudgetClerkOptions) {
    this.#options = options;
  }

  /** Returns how to end it. */
  begin(): () => void {
    const end = this.#options.register.follow((isAsked) => {
      this.#isAsked = isAsked;
      if (!this.#isWorking) void this.#work();
    });
    return () => {
      end();
      this.#isAsked = false;
    };
  }

  async #work(): Promise<void> {
    const { register, log } = this.#options;
    this.#isWorking = true;
    while (this.#isAsked) {
      try {
        for (const asked of await register.asked()) await this.#do(asked);
      } catch (error) {
        log.debug('changes of budgets have to wait', { error });
      }
      await pause(AGAIN_MS, undefined, { ref: false });
    }
    this.#isWorking = false;
  }

  async #do(asked: AskedAct): Promise<void> {
    const { register, ownedShard, metrics, log } = this.#options;
    const { act } = asked;
    const rule = partsOfRule(act.bucket.ruleId);
    const shard = shardOf(rule);
    const owned = ownedShard(shard);
    const changed = await owned?.changeBudget(act);
    if (owned === undefined || changed === undefined || changed.outcome === 'pending') return;
    // An earlier try has done it, and could not say so.
    const result = changed.outcome === 'repeated' ? ({ ...changed, outcome: 'done' } as const) : changed;
    const fence = { kind: 'unchanged', key: claimKey(shard), modRevision: owned.epoch } as const;
    if (!(await register.answer(asked, result, fence)) || result.outcome !== 'done') return;
    metrics.budgetActs.at({ act: act.kind }).add(1);
    log.warn('a budget was changed', {
      command: act.kind,
      name: act.by,
      value: result.units,
      limit: rule.name,
    });
  }
}
