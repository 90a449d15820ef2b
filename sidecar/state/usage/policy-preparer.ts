// Prepares the saved usage of policies before they are activated: it assigns each to its project (policy-files.ts), and
// starts its new budgets from the usage history (budget-starts.ts).
//
// If that fails, the policy is still activated, but the usage of its saved limits is unknown. Calls under them are
// denied until a retry succeeds.

import { attempt } from '../../../core/common/attempt.ts';
import type { HistoryReader } from '../../../core/history/usage-history.ts';
import { type LimitRule, toRules } from '../../../core/policy/plan.ts';
import type { Policy } from '../../../core/policy/policy.ts';
import type { PolicyLoad, PolicySource } from '../../../core/policy/policy-source.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { Problem, toProblem } from '../../../lib/runtime/problem.ts';
import type { SqliteFile } from '../sqlite-file.ts';
import { type FileBudget, findUnstarted, startBudgets, toFileFilter } from './budget-starts.ts';
import { assignProject } from './policy-files.ts';
import { mergeToolSpellings } from './tool-spellings.ts';

const RETRY_MS = 1_000;

const REPLACED = new Problem('UNAVAILABLE', 'the state file was replaced');

export type PolicyPreparerParts = {
  readonly clock: Clock;
  /** Whether the user has named the state folder. */
  readonly isNamed: boolean;
  /** The absolute paths of the policy files and folders that this process loads. */
  readonly paths: readonly string[];
  /** The folder in which a run has started, as the history names it. */
  readonly project: string | undefined;
  isSaved(rule: LimitRule): boolean;
  /** Called when the usage of some limits becomes unknown, and with undefined when it is known again. */
  onChange(problem: Problem | undefined): void;
};

type Loaded = Extract<PolicyLoad, { kind: 'loaded' }>;

export class PolicyPreparer {
  readonly #usage: SqliteFile;
  readonly #parts: PolicyPreparerParts;
  readonly #unknown = new Map<string, Problem>();
  /** The connection through which the policies were prepared; undefined if none of them needed the file. */
  #preparedIn: number | undefined;
  #problem: Problem | undefined;
  #isOnlyStartFailing = false;
  #retryNow: (() => unknown) | undefined;

  constructor(usage: SqliteFile, parts: PolicyPreparerParts) {
    this.#usage = usage;
    this.#parts = parts;
  }

  /** Why the last preparation has failed, if it has. */
  get problem(): Problem | undefined {
    return this.#problem;
  }

  /** Whether `problem` affects only new and edited budgets. */
  get isOnlyStartFailing(): boolean {
    return this.#isOnlyStartFailing;
  }

  /** Returns the reason why the saved usage of this rule cannot be trusted yet, if there is one. */
  findUnknown(ruleId: string): Problem | undefined {
    return this.#isReplaced ? REPLACED : this.#unknown.get(ruleId);
  }

  /** Call before a step. If the file has become usable again, that step's call is then no longer denied. */
  retry(): void {
    if (this.#isReplaced || (this.#problem !== undefined && !this.#isOnlyStartFailing)) this.#retryNow?.();
  }

  /** Returns a source with the prepared policies of `source`. */
  wrap(source: PolicySource, history: Pick<HistoryReader, 'query'>): PolicySource {
    let last: { readonly given: Loaded; readonly prepared: Loaded } | undefined;
    let pending = Promise.resolve();
    let stopRetries: (() => void) | undefined;
    const prepare = async (given: PolicyLoad): Promise<PolicyLoad> => {
      if (given.kind === 'broken') return given;
      last = { given, prepared: { ...given, policies: await this.#prepare(given.policies, history) } };
      return last.prepared;
    };
    const watch: PolicySource['watch'] = (changed) => {
      let queued = 0;
      const enqueue = (task: () => Promise<void>): void => {
        const run = (): Promise<void> | undefined => (stopRetries === undefined ? undefined : task());
        pending = (queued++ === 0 ? Promise.resolve(run()) : pending.then(run)).finally(() => queued--);
      };
      const retry = async (): Promise<void> => {
        const before = last;
        if (before === undefined || (this.#problem === undefined && !this.#isReplaced)) return;
        const load = await prepare(before.given);
        if (projectsOf(load) !== projectsOf(before.prepared)) changed(load);
      };
      const timer = this.#parts.clock.every(RETRY_MS, () => enqueue(retry));
      stopRetries = () => timer.cancel();
      this.#retryNow = () => queued === 0 && enqueue(retry);
      source.watch((load) => enqueue(async () => changed(await prepare(load))));
    };
    const close = (): void => {
      stopRetries?.();
      stopRetries = undefined;
      source.close();
    };
    return { load: async () => prepare(await source.load()), watch, close };
  }

  get #isReplaced(): boolean {
    return this.#preparedIn !== undefined && this.#preparedIn !== this.#usage.connections;
  }

  async #prepare(
    given: readonly Policy[],
    history: Pick<HistoryReader, 'query'>,
  ): Promise<readonly Policy[]> {
    const { paths, clock } = this.#parts;
    const needed = given.filter((policy) => this.#savedRulesOf(policy).length > 0);
    if (needed.length === 0) {
      // No call depends on the file now, so a failure does not matter.
      if (paths.length > 0) attempt(() => this.#usage.exists && findUnstarted(this.#usage, [], paths));
      this.#preparedIn = undefined;
      this.#report(undefined);
      return given;
    }
    let policies = given;
    // The rules whose usage is unknown if the current stage fails.
    let atRisk = needed.flatMap((policy) => this.#savedRulesOf(policy));
    this.#isOnlyStartFailing = false;
    try {
      this.#usage.open();
      const assigned = new Map(needed.map((policy) => [policy, this.#assign(policy)]));
      policies = given.map((policy) => assigned.get(policy)?.policy ?? policy);
      atRisk = [...assigned.values()].flatMap(({ rules }) => rules);
      if (atRisk.some(({ per }) => per.includes('tool'))) mergeToolSpellings(this.#usage);
      const budgets = [...assigned.values()].flatMap((each) => each.budgets);
      const unstarted = findUnstarted(this.#usage, budgets, paths);
      const all = atRisk;
      atRisk = unstarted.map(({ rule }) => rule);
      this.#settle(new Set(all).difference(new Set(atRisk)));
      this.#isOnlyStartFailing = true;
      if (unstarted.length > 0) await startBudgets(this.#usage, unstarted, history, clock.wallMs());
      this.#settle(atRisk);
      this.#report(undefined);
    } catch (error) {
      const problem = toProblem(error);
      for (const { id } of atRisk) this.#unknown.set(id, problem);
      this.#report(problem);
    }
    this.#preparedIn = this.#usage.connections;
    return policies;
  }

  #savedRulesOf(policy: Policy): LimitRule[] {
    return policy.limits.flatMap((limit) => toRules(policy, limit, 0, false)).filter(this.#parts.isSaved);
  }

  #assign(given: Policy): { policy: Policy; rules: LimitRule[]; budgets: FileBudget[] } {
    const { isNamed, clock, project: ownProject } = this.#parts;
    const { file, isAlwaysOn } = given;
    const project =
      file === undefined
        ? undefined
        : assignProject(this.#usage, { ...given, file }, isNamed, clock.wallMs());
    const policy = project?.id ? { ...given, project: project.id } : given;
    const governsAll = project === undefined || isNamed || isAlwaysOn;
    const governs = governsAll ? () => true : toFileFilter(project.paths, ownProject);
    const rules = this.#savedRulesOf(policy);
    const budgets = rules.filter(({ shape }) => shape.calendar !== undefined);
    return { policy, rules, budgets: budgets.map((rule) => ({ rule, path: file ?? '', governs })) };
  }

  #settle(rules: Iterable<LimitRule>): void {
    for (const { id } of rules) this.#unknown.delete(id);
  }

  #report(problem: Problem | undefined): void {
    const before = this.#problem;
    this.#problem = problem;
    if (problem?.message !== before?.message) this.#parts.onChange(problem);
  }
}

function projectsOf(load: PolicyLoad): string {
  return load.kind === 'loaded' ? load.policies.map(({ project }) => project).join() : '';
}
