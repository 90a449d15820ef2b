// The agents whose processes have ended, with the limits and stops that their next run would meet: today's content of
// the policy files that they loaded, and the saved usage.

import { keyIdOfBucket } from '../../core/budgets/budget-search.ts';
import { parseJsonText } from '../../core/common/json-text.ts';
import { listOf } from '../../core/common/plain-value.ts';
import { HOUR_MS } from '../../core/common/time-units.ts';
import { policyLabel } from '../../core/denial/denial.ts';
import type { HistoryRow } from '../../core/history/usage-history.ts';
import type { UsageRecord } from '../../core/key/durable-usage.ts';
import { CALLER_COLUMNS, PAST_CALLERS_MS, toEndedAgents } from '../../core/page/ended-agents.ts';
import type { PageLimit, PageState } from '../../core/page/page-source.ts';
import { planStops, ruleIdPrefixOf, toRules } from '../../core/policy/plan.ts';
import type { Policy } from '../../core/policy/policy.ts';
import type { PolicySource } from '../../core/policy/policy-source.ts';
import { type KeyView, toKeyId } from '../../core/view/limit-view.ts';
import type { FileBudget } from '../../sidecar/state/usage/budget-starts.ts';
import { readPolicyFiles } from '../../sidecar/state/usage/policy-files.ts';
import { viewSavedUsage } from '../../sidecar/state/usage/saved-views.ts';
import { listMostUsed, withUsageFile } from '../../sidecar/state/usage/usage-list.ts';
import { findAlwaysOnPolicies } from '../always-on/config.ts';
import { openPolicySource } from '../always-on/open-policies.ts';
import { belongsToRun } from '../machine/run-budgets.ts';
import { toSavedRules } from '../machine/saved-budgets.ts';
import { FLAG_POLICY } from '../policy/flag-policy-name.ts';
import { parseInThisProcess } from '../policy/policy-directory.ts';
import type { HistorySource } from './history-source.ts';
import { predictUsage } from './new-budgets.ts';

/** How many sets of policy files are read, the most recently used first. A CI runner may use a new one for each job. */
const MAX_POLICY_SETS = 20;

const NO_LABELS = { labels: {}, namespaceLabels: {} };

/** A call is recorded in the history at about the time of its charge. */
const WRITE_SLACK_MS = 250;

/** `files` has the policy file of each prefix of rule ids. */
export type EndedState = Pick<PageState, 'agents' | 'limits' | 'stops'> & {
  readonly files: ReadonlyMap<string, string>;
};

type LoadedSet = { readonly scope: string; readonly policies: readonly Policy[] };

/** A scope is the `policies` column of the history. It keeps what it has read, so that polling is cheap. */
export class EndedRuns {
  readonly #alwaysOnFolder: string | undefined;
  #sources = new Map<string, PolicySource>();
  #earlier: { readonly toMs: number; readonly rows: readonly HistoryRow[] } | undefined;

  constructor(env: NodeJS.ProcessEnv) {
    this.#alwaysOnFolder = findAlwaysOnPolicies(env);
  }

  /** @throws Problem (as a rejection) if the history or the folder's usage cannot be read. */
  async read(folder: string, history: Pick<HistorySource, 'query'>): Promise<EndedState> {
    const wallMs = Date.now();
    const rows = await this.#readCallers(history, wallMs);
    const scopes = [...new Set(['', ...rows.map(({ policies = '' }) => policies)])].slice(0, MAX_POLICY_SETS);
    const [files, saved] = withUsageFile(
      folder,
      'read',
      (file) => [readPolicyFiles(file), listMostUsed(file, wallMs)] as const,
    );
    const sets = await this.#load(scopes, files);
    const records = saved.filter((each) => !belongsToRun(each));
    const savedIds = new Set(records.map(({ ruleId }) => ruleId));
    const limits = await Array.fromAsync(sets, async (set) => {
      const all = rulesOf(set);
      const unsaved = all.filter(({ rule }) => !savedIds.has(rule.id));
      const past = await Array.fromAsync(unsaved, (each) => predictUsage(each, folder, history, wallMs));
      const rules = all.map(({ rule }) => rule);
      return toScopedViews(set, viewSavedUsage(folder, rules, records.concat(...past), wallMs).limits);
    });
    const prefixes = sets.flatMap(({ policies }) => policies.map(ruleIdPrefixOf));
    const unknown = records.filter(({ ruleId }) => !prefixes.some((prefix) => ruleId.startsWith(prefix)));
    const byKey = new Map(unknown.map((record) => [keyIdOfBucket(record), record]));
    const others = viewSavedUsage(folder, toSavedRules(unknown), unknown, wallMs).limits.map((view) => ({
      ...view,
      scopes: stillApplies(view, byKey.get(toKeyId(view)), rows) ? scopes : [],
    }));
    return {
      agents: toEndedAgents(rows, ({ policies = '' }) => [policies]),
      limits: [...limits.flat(), ...others],
      files,
      stops: sets.flatMap(({ scope, policies }) =>
        planStops(policies, NO_LABELS, 0, 'process').map((stop) => ({ ...stop, scopes: [scope] })),
      ),
    };
  }

  /** Returns the rows newest first. */
  async #readCallers(history: Pick<HistorySource, 'query'>, wallMs: number): Promise<HistoryRow[]> {
    const toMs = wallMs - (wallMs % HOUR_MS) - HOUR_MS;
    const by = CALLER_COLUMNS;
    if (this.#earlier?.toMs !== toMs)
      this.#earlier = { toMs, rows: await history.query({ fromMs: toMs - PAST_CALLERS_MS, toMs, by }) };
    const recent = await history.query({ fromMs: toMs, toMs: toMs + 2 * HOUR_MS, by });
    return [...recent, ...this.#earlier.rows].sort((a, b) => b.lastMs - a.lastMs);
  }

  /** `files` has the file of each project. A set whose files are missing or invalid has no policies. */
  async #load(scopes: readonly string[], files: ReadonlyMap<string, string>) {
    const open = (scope: string): PolicySource =>
      openPolicySource(
        listOf(parseJsonText(scope)).map(String),
        { alwaysOnFolder: this.#alwaysOnFolder },
        parseInThisProcess,
      );
    this.#sources = new Map(scopes.map((scope) => [scope, this.#sources.get(scope) ?? open(scope)]));
    return Array.fromAsync(this.#sources, async ([scope, source]) => {
      const load = await source.load();
      return {
        scope,
        policies: load.kind === 'loaded' ? load.policies.map((each) => withProject(each, files)) : [],
      };
    });
  }
}

/** The rules of a set, each with a filter for the calls that it would have governed. */
function rulesOf({ scope, policies }: LoadedSet): Pick<FileBudget, 'rule' | 'governs'>[] {
  return policies.flatMap((policy) => {
    const governs = (row: HistoryRow): boolean => policy.isAlwaysOn === true || row.policies === scope;
    return policy.limits
      .flatMap((limit) => toRules(policy, limit, 0, false))
      .map((rule) => ({ rule, governs }));
  });
}

/**
 * A flag's budget is in no file, and version 0.7 recorded no files. Such a budget is taken to apply if it has counted
 * the last allowed call of the agent in its key. `rows` are newest first.
 */
function stillApplies(view: KeyView, record: UsageRecord | undefined, rows: readonly HistoryRow[]): boolean {
  const last =
    view.key.agent === undefined
      ? undefined
      : rows.find(({ agent, reason }) => agent === view.key.agent && reason === '');
  if (last === undefined || record === undefined) return false;
  const hasNoFile = last.policies === '' || view.policy.endsWith(`/${FLAG_POLICY}`);
  return hasNoFile && last.lastMs <= record.wallMs + WRITE_SLACK_MS;
}

/** The labels that selectors read are not recorded, so a selector is taken to match only the agents that it has counted. */
function toScopedViews({ scope, policies }: LoadedSet, views: readonly KeyView[]): PageLimit[] {
  const withSelectors = new Set(policies.filter(({ selector }) => selector.length > 0).map(policyLabel));
  return views.map((view) => ({
    ...view,
    scopes: withSelectors.has(view.policy) && view.key.agent === undefined ? [] : [scope],
  }));
}

function withProject(policy: Policy, files: ReadonlyMap<string, string>): Policy {
  const projects = [...files].flatMap(
    ([prefix, file]) => (file === policy.file && /\/@([^/]+)\//.exec(prefix)?.[1]) || [],
  );
  const project = projects.find((each) => files.has(ruleIdPrefixOf({ ...policy, project: each })));
  return project === undefined ? policy : { ...policy, project };
}
