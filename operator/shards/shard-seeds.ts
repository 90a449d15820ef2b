// Starts a shard's new budgets from the usage history (core/budgets/seed.ts).
//
// Invariant: a new, enforced budget becomes active only after its seed is saved, so every later owner applies the same
// seed. Until then the owner treats the budget like a limit that it cannot parse: calls under it wait briefly, and are
// then denied.

import { type PolicyBudget, type Seed, toEmptySeed, toSeed, toSeedQuery } from '../../core/budgets/seed.ts';
import type { HistoryReader } from '../../core/history/usage-history.ts';
import type { PolicySet } from '../../core/policy/plan.ts';
import type { Policy } from '../../core/policy/policy.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import type { Store } from '../store/store.ts';
import type { Ownership } from './ownership.ts';
import { fitSeed, SeedTable } from './seed-table.ts';

export type ShardSeedsOptions = {
  readonly ownership: Ownership;
  readonly store: Store;
  readonly history: Pick<HistoryReader, 'query'>;
  readonly clusterLabels?: PolicyBudget['cluster'];
  readonly clock: Clock;
  readonly log: Log;
};

/** The rules of a shard, and the policies that they come from. */
export type ShardPlan = { readonly policySet: PolicySet; readonly policies: readonly Policy[] };

/** What an owner may enforce now. */
export type SeededRules = { readonly policySet: PolicySet; readonly seeds: readonly Seed[] };

/** The pauses between attempts to read the history. If the last attempt fails too, the budget starts without it. */
const RETRY_PAUSES_MS = [1_000, 2_000, 4_000, 8_000, 15_000];

/** A new budget that waits for its seed. */
type Waiting = { budget: PolicyBudget; failures: number; dueMs: number };

/** The seeds of one shard during one ownership epoch. */
export class ShardSeeds {
  readonly #options: ShardSeedsOptions;
  readonly #table: SeedTable;
  /** The seeds of the active budgets, by rule id. */
  readonly #seeds: Map<string, Seed>;
  readonly #waiting = new Map<string, Waiting>();
  /** The rule ids whose stored seed may differ from `#seeds`. */
  readonly #unsaved = new Set<string>();
  /** `untracked`: earlier owners did not record their budgets. `adopted`: this owner has yet to save its own. */
  #tracking: 'untracked' | 'adopted' | 'saved';

  /** @throws If the store fails. */
  static async load(options: ShardSeedsOptions): Promise<ShardSeeds> {
    const table = new SeedTable(options.store, options.ownership);
    return new ShardSeeds(options, table, await table.load());
  }

  private constructor(options: ShardSeedsOptions, table: SeedTable, seeds: readonly Seed[] | undefined) {
    this.#options = options;
    this.#table = table;
    this.#tracking = seeds === undefined ? 'untracked' : 'saved';
    this.#seeds = new Map(seeds?.map((seed) => [seed.ruleId, seed]));
  }

  /** Notes which budgets are new or removed. Returns the rules without the budgets that wait for a seed. */
  select(plan: ShardPlan): SeededRules {
    const budgets = budgetsOf(plan, this.#options.clusterLabels);
    for (const id of this.#seeds.keys()) if (!budgets.has(id)) this.#set(id, undefined);
    for (const id of this.#waiting.keys()) if (!budgets.has(id)) this.#waiting.delete(id);
    for (const budget of budgets.values()) this.#track(budget);
    if (this.#tracking === 'untracked') this.#tracking = 'adopted';
    const [{ policySet }, seeds] = [plan, [...this.#seeds.values()]];
    // A budget in Shadow mode may deny nothing, so it is active before it has its seed.
    const rules = policySet.rules.filter(({ id, shadow }) => shadow || !this.#waiting.has(id));
    if (rules.length === policySet.rules.length) return { policySet, seeds };
    return { policySet: { ...policySet, rules, isPartial: true }, seeds };
  }

  /** Whether `save` has work to do. */
  get isDue(): boolean {
    return this.#tracking === 'adopted' || this.#unsaved.size > 0 || this.#due.length > 0;
  }

  /**
   * Reads the seeds of new budgets from the history, and saves all changes. Resolves to true if `select` would now
   * return more seeds. Must not be called concurrently.
   *
   * @throws If the write fails.
   */
  async save(): Promise<boolean> {
    const read = new Map<Waiting, Seed | undefined>();
    for (const waiting of this.#due) read.set(waiting, await this.#read(waiting));
    const changes = new Map([...this.#unsaved].map((id) => [id, this.#seeds.get(id)]));
    for (const [{ budget }, seed] of read) changes.set(budget.rule.id, seed);
    this.#unsaved.clear();
    await this.#table.save(changes).catch((error: unknown) => {
      for (const id of changes.keys()) this.#unsaved.add(id);
      throw error;
    });
    this.#tracking = 'saved';
    for (const [waiting, seed] of read) this.#conclude(waiting, seed);
    return [...read.values()].some((seed) => seed !== undefined);
  }

  get #due(): Waiting[] {
    const nowMs = this.#options.clock.nowMs();
    return [...this.#waiting.values()].filter(({ dueMs }) => dueMs <= nowMs);
  }

  #track(budget: PolicyBudget): void {
    const { id } = budget.rule;
    const wallMs = this.#options.clock.wallMs();
    const seed = this.#seeds.get(id);
    if (seed !== undefined) {
      if (seed.usage.length > 0 && seed.periodEndMs <= wallMs) this.#set(id, toEmptySeed(id));
    } else if (this.#tracking === 'untracked' || toSeedQuery(budget, wallMs) === undefined) {
      this.#waiting.delete(id);
      this.#set(id, toEmptySeed(id));
    } else this.#waiting.getOrInsert(id, { budget, failures: 0, dueMs: 0 }).budget = budget;
  }

  #set(id: string, seed: Seed | undefined): void {
    if (seed === undefined) this.#seeds.delete(id);
    else this.#seeds.set(id, seed);
    this.#unsaved.add(id);
  }

  /** Resolves to undefined if the history should be read again later. */
  async #read({ budget, failures }: Waiting): Promise<Seed | undefined> {
    const { history, clock, log } = this.#options;
    const [limit, wallMs] = [budget.rule.id, clock.wallMs()];
    const query = toSeedQuery(budget, wallMs);
    try {
      const whole = toSeed(budget, query === undefined ? [] : await history.query(query), wallMs);
      const seed = fitSeed(whole);
      const count = whole.usage.length - seed.usage.length;
      if (count > 0)
        log.warn('a new budget has too many keys: the least used start at zero', { limit, count });
      return seed;
    } catch (error) {
      if (failures < RETRY_PAUSES_MS.length) {
        log.warn('failed to read the usage history for a new budget: retrying', { limit, error });
        return undefined;
      }
      log.error('failed to read the usage history: a new budget starts without it', { limit, error });
      return toEmptySeed(limit);
    }
  }

  /** Call it only after a successful write, so that an outage of etcd does not use up the attempts. */
  #conclude(waiting: Waiting, seed: Seed | undefined): void {
    const { id } = waiting.budget.rule;
    // The policies may have changed during the write.
    if (this.#waiting.get(id) !== waiting) this.#unsaved.add(id);
    else if (seed === undefined) {
      waiting.dueMs = this.#options.clock.nowMs() + (RETRY_PAUSES_MS[waiting.failures] ?? 0);
      waiting.failures += 1;
    } else {
      this.#waiting.delete(id);
      this.#seeds.set(id, seed);
    }
  }
}

function budgetsOf(
  { policySet, policies }: ShardPlan,
  cluster: PolicyBudget['cluster'],
): ReadonlyMap<string, PolicyBudget> {
  const budgets = new Map<string, PolicyBudget>();
  for (const rule of policySet.rules) {
    if (rule.shape.calendar === undefined) continue;
    const policy = policies.find(
      ({ namespace, name }) => name === rule.policy && namespace === rule.namespace,
    );
    if (policy !== undefined) budgets.set(rule.id, { policy, rule, cluster });
  }
  return budgets;
}
