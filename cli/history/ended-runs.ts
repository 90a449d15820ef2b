// The agents whose processes have ended, with the limits and stops that their next run would meet: today's content of
// the policy files that they loaded, and the saved usage.

import { parseJsonText } from '../../core/common/json-text.ts';
import { listOf } from '../../core/common/plain-value.ts';
import { HOUR_MS } from '../../core/common/time-units.ts';
import type { HistoryRow } from '../../core/history/usage-history.ts';
import type { UsageRecord } from '../../core/key/durable-usage.ts';
import { CALLER_COLUMNS, PAST_CALLERS_MS, toEndedAgents } from '../../core/page/ended-agents.ts';
import type { PageLimit, PageState } from '../../core/page/page-source.ts';
import { planStops, ruleIdPrefixOf, toRules } from '../../core/policy/plan.ts';
import type { Policy } from '../../core/policy/policy.ts';
import type { PolicySource } from '../../core/policy/policy-source.ts';
import { MAX_KEYS } from '../../core/view/limit-view.ts';
import { readPolicyFiles } from '../../sidecar/state/usage/policy-files.ts';
import { viewSavedUsage } from '../../sidecar/state/usage/saved-views.ts';
import { listUsage, withUsageFile } from '../../sidecar/state/usage/usage-list.ts';
import { findAlwaysOnPolicies } from '../always-on/config.ts';
import { openPolicySource } from '../always-on/open-policies.ts';
import { belongsToRun } from '../machine/run-budgets.ts';
import { toSavedRules } from '../machine/saved-budgets.ts';
import { FLAG_POLICY } from '../policy/flag-policy-name.ts';
import { parseInThisProcess } from '../policy/policy-directory.ts';
import type { HistorySource } from './history-source.ts';

/** How many sets of policy files are read, the most recently used first. A CI runner may use a new one for each job. */
const MAX_POLICY_SETS = 20;

const NO_LABELS = { labels: {}, namespaceLabels: {} };

export type EndedState = Pick<PageState, 'agents' | 'limits' | 'omittedKeys' | 'stops'>;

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
    const sets = await this.#load(scopes, withUsageFile(folder, 'read', readPolicyFiles));
    const all = listUsage(folder).filter((each) => each.periodEndMs > 0 && !belongsToRun(each));
    const records = all.sort((a, b) => shareOf(b, wallMs) - shareOf(a, wallMs)).slice(0, 2 * MAX_KEYS);
    const limits = sets.flatMap(({ scope, policies }) => {
      const rules = policies.flatMap((policy) =>
        policy.limits.flatMap((limit) => toRules(policy, limit, 0, false)),
      );
      return viewSavedUsage(folder, rules, records, wallMs).limits.map((view): PageLimit => {
        // The labels of an ended run are unknown, so a selector is taken to match only the agents that it has counted.
        const hasSelector = policies.some(
          ({ name, selector }) => view.policy.endsWith(`/${name}`) && selector.length > 0,
        );
        return { ...view, scopes: hasSelector && view.key.agent === undefined ? [] : [scope] };
      });
    });
    const prefixes = sets.flatMap(({ policies }) => policies.map(ruleIdPrefixOf));
    const unknown = records.filter(({ ruleId }) => !prefixes.some((prefix) => ruleId.startsWith(prefix)));
    const others = viewSavedUsage(folder, toSavedRules(unknown), unknown, wallMs).limits;
    return {
      agents: toEndedAgents(rows, ({ policies = '' }) => [policies]),
      // The budget of a flag is in no file. Its key names its agent.
      limits: [
        ...limits,
        ...others.map((view) => ({ ...view, scopes: view.policy.endsWith(`/${FLAG_POLICY}`) ? scopes : [] })),
      ],
      omittedKeys: all.length - records.length,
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

/** The used fraction of a budget. That of an ended period is its debt. */
function shareOf({ used, mostAllowed, extras, periodEndMs }: UsageRecord, wallMs: number): number {
  return used / Math.max(1, mostAllowed + (extras?.units ?? 0)) - Number(periodEndMs <= wallMs);
}

function withProject(policy: Policy, files: ReadonlyMap<string, string>): Policy {
  const projects = [...files].flatMap(
    ([prefix, file]) => (file === policy.file && /\/@([^/]+)\//.exec(prefix)?.[1]) || [],
  );
  const project = projects.find((each) => files.has(ruleIdPrefixOf({ ...policy, project: each })));
  return project === undefined ? policy : { ...policy, project };
}
