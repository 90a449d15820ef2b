// Converts the result of a replay to a report and to JSON.

import { dollarColumn, toDollars } from '../../core/call/dollars.ts';
import { METERED_UNITS } from '../../core/call/unit.ts';
import { toDuration } from '../../core/common/duration.ts';
import { ToolPolicies } from '../../core/decide/tool-policies.ts';
import { policyLabel } from '../../core/denial/denial.ts';
import { assumedMaxCostOf, planPolicySet } from '../../core/policy/plan.ts';
import type { Policy } from '../../core/policy/policy.ts';
import { GUESS_FIX } from '../../core/prices/guess-words.ts';
import { byHarm, type Figures, type SimulatedAgent } from '../../core/simulate/outcome-sums.ts';
import { appliesIn, NO_LABELS, toJudged } from '../../core/simulate/simulation-plan.ts';
import { unjudgedRules } from '../../core/simulate/unjudged-rules.ts';
import { counted, type PrintedReport, quoted, type ReportBlock, toCount } from '../terminal/report.ts';
import type { Replay, ReplayOptions } from './log-replay.ts';
import { shadowNotes, toLabel, unjudgedBlocks, unusedLimits } from './policy-notes.ts';

export function toReplayReport(replay: Replay, options: ReplayOptions): PrintedReport {
  const { sums, counts, firstMs, lastMs } = replay;
  const { total, agents } = sums;
  const span = `from ${toTime(firstMs)} to ${toTime(lastMs)} UTC`;
  const unjudged = unjudgedRules(options.policies, 'logged');
  const leftOut = counts.neverSent + counts.outOfOrder;
  const asked = replay.approvals.total;
  const caveats = [
    ...(asked === 0 ? [] : [`${toCount(asked)} would have needed approval`]),
    ...(leftOut === 0 ? [] : [`${counted(leftOut, 'more call')} skipped`]),
    ...(unjudged.length === 0 ? [] : [`${counted(unjudged.length, 'rule')} not evaluated`]),
  ];
  return {
    headline: [toVerdict(total), ...caveats].join('; '),
    blocks: [
      {
        kind: 'text',
        text: `${counted(agents.length, 'agent')} ${span}. ${toDollars(total.notSpentMicros)} of ${counts.priceGuessed > 0 ? '~' : ''}${toDollars(total.costMicros)} would not have been spent.`,
      },
      ...tablesOf(replay),
      ...approvalBlocks(replay),
      ...unjudgedBlocks(unjudged),
      { kind: 'list', title: 'Notes', items: notesOf(replay, options) },
    ],
  };
}

/** Converts a replay to JSON. The fields are listed in docs/reference/files.md#json-of-simulate. */
export function toReplayJson(replay: Replay, options: ReplayOptions): object {
  const { sums, counts, firstMs, lastMs } = replay;
  const toJson = <Of extends Figures>({ firstMs: atMs, ...figures }: Of): object => ({
    ...figures,
    first: atMs === undefined ? null : new Date(atMs).toISOString(),
  });
  return {
    from: new Date(firstMs).toISOString(),
    to: new Date(lastMs).toISOString(),
    total: toJson(sums.total),
    agents: sums.agents.map(({ all, limits, ...name }) => ({
      ...name,
      ...toJson(all),
      limits: limits.map(toJson),
    })),
    approvals: replay.approvals.rows,
    notJudged: unjudgedRules(options.policies, 'logged'),
    log: counts,
    notes: notesOf(replay, options),
  };
}

/** Formats the headline, such as `Of 120 calls, 3 would have been denied and 7 held`. */
function toVerdict({ calls, denied, held, changed }: Figures): string {
  const others =
    changed === 0 ? ` and ${toCount(held)} held` : `, ${toCount(held)} held and ${toCount(changed)} changed`;
  return `Of ${counted(calls, 'call')}, ${toCount(denied)} would have been denied${others}`;
}

/**
 * Builds two tables. The first lists the agents. The second lists the limits that held, denied or changed their calls.
 */
function tablesOf({ sums: { agents, total } }: Replay): ReportBlock[] {
  const isAlone = agents.every(({ namespace }) => namespace === agents[0]?.namespace);
  const nameOf = ({ namespace, agent }: SimulatedAgent): string =>
    isAlone || namespace === '' ? agent : `${namespace}/${agent}`;
  const changes = total.changed > 0;
  const head = [
    'calls',
    'held',
    'mean hold',
    'longest',
    'denied',
    ...(changes ? ['changed'] : []),
    'first (UTC)',
    'not spent',
  ];
  const figures = [total, ...agents.flatMap(({ all, limits }) => [all, ...limits])];
  const format = dollarColumn(figures.map(({ notSpentMicros }) => notSpentMicros));
  const cells = ({
    calls,
    held,
    heldMs,
    longestHeldMs,
    denied,
    changed,
    firstMs,
    notSpentMicros,
  }: Figures): string[] => [
    toCount(calls),
    toCount(held),
    ...(held === 0 ? ['-', '-'] : [toDuration(heldMs / held), toDuration(longestHeldMs)]),
    toCount(denied),
    ...(changes ? [toCount(changed)] : []),
    firstMs === undefined ? '-' : toTime(firstMs),
    format(notSpentMicros),
  ];
  const causes = agents
    .flatMap((agent) =>
      agent.limits.filter(({ firstMs }) => firstMs !== undefined).map((limit) => ({ agent, limit })),
    )
    .sort((a, b) => byHarm(a.limit, b.limit))
    .map(({ agent, limit }) => [nameOf(agent), toLabel(limit), ...cells(limit)]);
  const byAgent: ReportBlock = {
    kind: 'table',
    head: ['agent', ...head],
    words: 1,
    rows: agents.map((agent) => [nameOf(agent), ...cells(agent.all)]),
  };
  return causes.length === 0
    ? [byAgent]
    : [byAgent, { kind: 'table', head: ['agent', 'limit', ...head], words: 2, rows: causes }];
}

function approvalBlocks({ approvals }: Replay): ReportBlock[] {
  const rows = approvals.rows.map(({ policy, tool, calls }) => [policy, tool, toCount(calls)]);
  return rows.length === 0 ? [] : [{ kind: 'table', head: ['policy', 'tool', 'approvals'], words: 2, rows }];
}

/** The assumptions behind the figures. */
function notesOf(replay: Replay, { policies, clientTimeoutMs }: ReplayOptions): string[] {
  const clients =
    clientTimeoutMs === 0 ? 'declare no timeout' : `declare a timeout of ${toDuration(clientTimeoutMs)}`;
  return [
    ...logNotes(replay),
    ...reachNotes(replay, policies),
    ...shadowNotes(policies),
    ...(replay.approvals.total === 0
      ? []
      : ['Each approval was assumed to be given at once, and not to be remembered.']),
    ...ruleNotes(replay, policies.map(toJudged)),
    `Model clients were assumed to ${clients}, which limits how long calls are held (--client-timeout).`,
    'Calls were replayed at their logged times. A real agent that is held or denied would call later, retry or give up.',
  ];
}

function logNotes({ counts }: Replay): string[] {
  const notes: readonly (readonly [count: number, noun: string, fate: string])[] = [
    [counts.neverSent, 'call', 'skipped: denied or abandoned in the original run, so the cost is unknown.'],
    [
      counts.outOfOrder,
      'call',
      "skipped: not in chronological order. Pass each sidecar's log as a separate file.",
    ],
    [counts.brokenLines, 'line', 'skipped: truncated or corrupt.'],
    [
      counts.withoutEnd,
      'call',
      'without a settlement in the log: counted as requests, without tokens or dollars.',
    ],
    [counts.priceGuessed, 'call', `logged at a guessed price (~). For later calls, ${GUESS_FIX}.`],
  ];
  return notes
    .filter(([count]) => count > 0)
    .map(([count, noun, treatment]) => `${counted(count, noun)} ${treatment}`);
}

/** Notes on the policies and limits that applied to no call. */
function reachNotes({ sums: { agents }, reach }: Replay, policies: readonly Policy[]): string[] {
  const namespaces = [...new Set(agents.map(({ namespace }) => namespace))];
  const some = namespaces.slice(0, 3).map(quoted).join(', ') + (namespaces.length > 3 ? ' and others' : '');
  const judged = policies.map(toJudged);
  const applied = judged.filter((policy) =>
    namespaces.some((namespace) => appliesIn(policy, namespace, reach)),
  );
  const used = agents.flatMap(({ limits }) => limits);
  return [
    ...(reach === 'process'
      ? [
          `No policy is in the log's namespace ${some}. The policies were applied anyway, as \`flyball run\` does; a cluster would not apply them.`,
        ]
      : []),
    ...judged
      .filter((policy) => !applied.includes(policy))
      .map(
        (policy) =>
          `The policy ${quoted(policyLabel(policy))} did not apply to any call: the log contains only the namespaces ${some}.`,
      ),
    ...unusedLimits(applied, used).map((name) => `The limit ${name} matches no call in the log.`),
  ];
}

function ruleNotes({ counts, sums }: Replay, policies: readonly Policy[]): string[] {
  const limits = policies.flatMap((policy) => policy.limits);
  const inspectsResponses = new ToolPolicies(
    planPolicySet(
      policies.map((policy) => ({ ...policy, namespaceSelector: [] })),
      NO_LABELS,
      1,
    ),
  ).readsToolCallsInResponses;
  const notes: readonly (readonly [applies: boolean, note: string])[] = [
    [
      limits.some(({ bound }) => bound.kind === 'budget'),
      'Budgets were assumed to be unspent at the first call, because spending before the log is unknown.',
    ],
    [
      limits.some(({ unit, reserve }) => reserve === 'Strict' && METERED_UNITS.has(unit)),
      "Logs do not record `max_tokens`: under `Strict`, each call reserved its model's maximum output, so overlapping calls wait longer than they would with a cap.",
    ],
    [
      sums.total.held + sums.total.denied > 0 &&
        limits.some((limit) => assumedMaxCostOf(limit) !== undefined),
      "Logs do not record `max_tokens`: under `assumeMaxCost`, each call counted with its model's maximum output, so a sidecar may hold and deny fewer parallel calls.",
    ],
    [
      inspectsResponses,
      `Tools that run inside an agent are logged only if an active policy referred to tools at the time. This log has ${counted(counts.fromModels, 'such call')}.`,
    ],
    [
      policies.some(({ customParts = [] }) => customParts.some((part) => part.startsWith('claim:'))),
      'A list-valued claim was replayed as one value, such as `team-a,team-b`, not once per element: a sidecar may deny more calls.',
    ],
    [
      sums.total.changed > 0,
      'Changed calls were switched to a cheaper model (assumed to use the same number of tokens), or had their response truncated by a strict limit.',
    ],
  ];
  return notes.filter(([applies]) => applies).map(([, note]) => note);
}

function toTime(wallMs: number): string {
  return new Date(wallMs).toISOString().slice(0, 19).replace('T', ' ');
}
