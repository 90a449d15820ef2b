// The `WouldDeny` condition of a policy: what its parts in Shadow mode would have denied, according to the usage history.

import { policyLabel } from '../../../core/denial/denial.ts';
import { sumAmounts } from '../../../core/history/hour-sum.ts';
import { parseSpan } from '../../../core/history/time-span.ts';
import type { HistoryQuery, HistoryRow } from '../../../core/history/usage-history.ts';
import { ALL_NAMESPACES, toKubectlCommand } from '../../../core/notices/notice.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { PolicyResource } from '../policies/policy-resource.ts';
import { type StatusCondition, toCondition } from './policy-status.ts';

const WOULD_DENY = 'WouldDeny';
const SINCE = '24h';

/** The minimum interval between two reads of the usage history. */
const READ_EVERY_MS = 60_000;

/** The maximum number of causes listed in the message. */
const MAX_CAUSES = 5;

/** Computes the conditions. The usage history is read only while some policy uses Shadow mode. */
export class ShadowResults {
  readonly #query: (query: HistoryQuery) => Promise<readonly HistoryRow[]>;
  readonly #clock: Pick<Clock, 'nowMs' | 'wallMs'>;
  #rows: readonly HistoryRow[] | undefined;
  #nextReadMs = Number.NEGATIVE_INFINITY;

  constructor(
    query: (query: HistoryQuery) => Promise<readonly HistoryRow[]>,
    clock: Pick<Clock, 'nowMs' | 'wallMs'>,
  ) {
    this.#query = query;
    this.#clock = clock;
  }

  /**
   * Returns the condition from the last read, and starts another read if one is due. It is undefined if the policy has no
   * part in Shadow mode, or if the history has not been read yet.
   */
  conditionOf(policy: PolicyResource): StatusCondition | undefined {
    if (!usesShadow(policy)) return undefined;
    this.#readIfDue();
    if (this.#rows === undefined) return undefined;
    const label = policyLabel(policy);
    // A sidecar chooses the limit's name in its reports, but not its namespace.
    const own = this.#rows.filter(
      ({ namespace, limit }) =>
        `${limit}/`.startsWith(`${label}/`) && (policy.namespace || namespace) === namespace,
    );
    const verdict =
      own.length === 0
        ? ({ status: 'False', reason: 'NoShadowDenials', message: describeTotal(0) } as const)
        : ({ status: 'True', reason: 'ShadowDenials', message: describeCauses(policy, own) } as const);
    return toCondition(policy, WOULD_DENY, verdict, this.#clock.wallMs());
  }

  #readIfDue(): void {
    if (this.#clock.nowMs() < this.#nextReadMs) return;
    this.#nextReadMs = this.#clock.nowMs() + READ_EVERY_MS;
    const span = parseSpan(SINCE, { wallMs: this.#clock.wallMs(), timeZone: 'UTC' });
    if (span === undefined) return;
    this.#query({ ...span, by: ['namespace', 'limit', 'reason'] }).then(
      (rows) => {
        this.#rows = rows.filter(({ shadowDenied }) => shadowDenied > 0);
      },
      // Keep the previous rows. The replica itself reports an unavailable etcd.
      () => undefined,
    );
  }
}

function usesShadow({ parsed }: PolicyResource): boolean {
  if (parsed.kind !== 'valid') return false;
  return [parsed.policy, ...parsed.policy.limits].some(({ mode }) => mode === 'Shadow');
}

function describeTotal(calls: number): string {
  return `in the last 24 hours, Shadow mode would have denied ${calls === 1 ? '1 call' : `${calls} calls`}`;
}

function describeCauses(policy: PolicyResource, rows: readonly HistoryRow[]): string {
  const prefixLength = `${policyLabel(policy)}/`.length;
  const groups = Map.groupBy(rows, ({ limit = '', reason }) =>
    limit.length > prefixLength ? `limit ${limit.slice(prefixLength)} (${reason})` : `a rule (${reason})`,
  );
  const causes = Array.from(groups, ([name, own]) => ({ name, calls: sumAmounts(own).shadowDenied }))
    .sort((a, b) => b.calls - a.calls)
    .slice(0, MAX_CAUSES)
    .map(({ name, calls }) => `${calls} by ${name}`);
  const command = toKubectlCommand(
    `usage --since ${SINCE} --by limit,user`,
    policy.namespace || ALL_NAMESPACES,
  );
  return `${describeTotal(sumAmounts(rows).shadowDenied)}: ${causes.join(', ')}. To see whose, run ${command}`;
}
