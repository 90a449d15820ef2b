// `flyball explain [ID]`: shows why a call was allowed, held or denied.

import { existsSync } from 'node:fs';
import { isAdded } from '../../core/adaptive/added-rules.ts';
import { UNKNOWN, UNREADABLE_MODEL } from '../../core/call/call.ts';
import { totalInputTokens } from '../../core/call/counted-tokens.ts';
import { toDollars } from '../../core/call/dollars.ts';
import { toPartName } from '../../core/call/pod-name.ts';
import { isUserName } from '../../core/call/short-ids.ts';
import { METERED_UNITS, UNIT_TABLE, UNITS, type Unit } from '../../core/call/unit.ts';
import { PERIODS, periodWords } from '../../core/common/calendar.ts';
import { toDuration } from '../../core/common/duration.ts';
import { isUpstreamFailure, limitLabel, policyLabel, policyName } from '../../core/denial/denial.ts';
import { executedOf } from '../../core/denial/deny-class.ts';
import { explainNumbers, toPauseWords } from '../../core/denial/message.ts';
import { PAUSED } from '../../core/denial/violation.ts';
import { describeAllowance, describeAmount } from '../../core/page/amount-words.ts';
import { describeCause } from '../../core/page/denial-cause.ts';
import { WEIGHTS } from '../../core/policy/priority.ts';
import { GUESS_FIX } from '../../core/prices/guess-words.ts';
import { markUnknown } from '../../core/prices/unknown-words.ts';
import { KEPT_MS } from '../../core/queue/priority-slots.ts';
import { boolean, paths } from '../../lib/runtime/setting-parsers.ts';
import { isDecisionId } from '../../sidecar/call/decision-id.ts';
import type { LogEntry } from '../../sidecar/observe/records/decision-log.ts';
import type { DecisionLine, LimitLine, SettleLine } from '../../sidecar/observe/records/log-line.ts';
import { type Command, EXIT, type Terminal } from '../command/command.ts';
import { outStyle, PLAIN } from '../command/output-style.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { DENIALS_OF_USER } from '../history/history-flags.ts';
import { findDecision, findInLogs, SAVED_DECISIONS_HINT } from '../machine/decisions.ts';
import { findMachine, machineAt, orDefaultPort, URL_FILTER } from '../machine/machine.ts';
import { describeBudgetNote } from '../terminal/budget-note-words.ts';
import { CHECK_CONNECTION } from '../terminal/check-connection.ts';
import { toJsonText } from '../terminal/json.ts';
import { toLocalTime, withLocalEnds } from '../terminal/local-time.ts';
import { describeModelChange } from '../terminal/model-change-words.ts';
import { toCauseFacts } from './logged-cause.ts';

/** The setting that `flyball explain` and `kubectl flyball explain` have in common. */
export const EXPLAIN_JSON = {
  flag: '--json',
  parser: boolean(),
  default: 'false',
  doc: 'Print JSON, with the same fields as the decision log.',
} as const;

const TABLE = {
  from: {
    flag: '--from',
    parser: { ...paths(), form: 'FILE' },
    doc: 'A decision log written by --decision-log. May be followed by its rotated files, compressed or not.',
  },
  url: URL_FILTER,
  json: EXPLAIN_JSON,
} as const;

/** Looks up a decision by id and prints its policy, limit, revision, key and amounts. */
export const explain: Command<typeof TABLE> = reportingProblems({
  name: 'explain',
  summary: 'show why a call was allowed, held or denied',
  group: 'observe',
  exitCodes: { 1: 'no matching decision or denial was found' },
  usage: ['explain [ID] [--from FILE... | --url URL] [--json]'],
  description:
    'Every response has a flyball-decision header with a decision id. This command shows the policy,\n' +
    'limit, revision, key and amounts behind that decision, and the final usage of the call.\n' +
    'Without ID, it explains the most recent denial.',
  examples: [
    ['flyball explain', 'explain the most recent denial'],
    ['flyball explain 01JD8ZK3Q6V7N2M5R8T0W4X1Y3', 'search all your runs and services'],
    ['flyball explain 01JD8ZK3Q6V7N2M5R8T0W4X1Y3 --from decisions.jsonl', 'search a decision log'],
  ],
  table: TABLE,
  problemExitCode: EXIT.failed,
  run: async ({ settings, words, terminal, fail }) => {
    // With --from, a positional argument that is a file path is treated as an additional log file.
    const id = words.find(isDecisionId) ?? words.find((word) => !(settings.from && existsSync(word)));
    const parts = words.filter((word) => word !== id);
    const from = settings.from?.concat(parts);
    if (from === undefined && parts.length > 0)
      return fail('specify one ID: the value of the flyball-decision header', EXIT.usage);
    const own = findMachine(terminal.env);
    const machine = settings.url ? machineAt(settings.url) : id === undefined ? own : orDefaultPort(own);
    const entry = await (from === undefined ? findDecision(machine, id) : findInLogs(from, id));
    if (entry === undefined) return fail(describeMissing(id, from, settings.url), EXIT.problems);
    printDecision(entry, settings.json, terminal);
    return EXIT.ok;
  },
});

/** Points to the usage history, which outlives the process that made a decision. `usage` is the command that reads it. */
export function toHistoryHint(usage: string): string {
  return `To see why a user was denied, run: ${usage} ${DENIALS_OF_USER}`;
}

function describeMissing(id: string | undefined, from: readonly string[] | undefined, base?: URL): string {
  if (from !== undefined)
    return `${id ? `decision ${id} not` : 'no denied calls'} found in ${from.join(', ')}`;
  const where = base === undefined ? 'on this machine' : `at ${base.origin}`;
  const missing =
    id === undefined
      ? `no recent denial found ${where}; older denials are in the decision log (--from FILE)`
      : `decision ${id} not found among recent decisions ${where}. ${SAVED_DECISIONS_HINT}`;
  return `${missing}. ${toHistoryHint(`flyball usage${base ? ` --url ${base.origin}` : ''}`)}`;
}

const VERBS = {
  allow: 'allowed immediately',
  hold: 'held, then allowed',
  deny: 'denied',
  shadow: 'allowed, but a Shadow policy would have denied it',
  aborted: 'held until the caller disconnected',
} as const;

const VERB_COLORS = {
  allow: 'green',
  hold: 'yellow',
  deny: 'red',
  shadow: 'yellow',
  aborted: 'yellow',
} as const;

/** Prints a decision as lines of text, or as JSON. */
export function printDecision(entry: LogEntry, asJson: boolean, terminal: Terminal): void {
  const { decision, settle = null } = entry;
  if (asJson) terminal.out(toJsonText({ decision, settle }));
  else terminal.out(describeDecision(entry, outStyle(terminal)), 'prose');
}

/** Renders a decision as lines of text. */
export function describeDecision(entry: LogEntry, { paint } = PLAIN): string {
  const { decision } = entry;
  const verb = paint(
    VERB_COLORS[decision.outcome],
    isUpstreamFailure(decision) ? 'failed at the upstream' : VERBS[decision.outcome],
  );
  const lines = [
    `${decision.id}  ${toLocalTime(decision.ts)}`,
    `${describeCall(decision)}: ${verb}${decision.class === '' ? '' : ` (${decision.class}, ${decision.reason})`}`,
    describeCaller(decision),
  ];
  lines.push(...describeKeys(decision), ...describeLasting(decision));
  if (decision.heldMs > 0) lines.push(`held for ${decision.heldMs} ms`);
  lines.push(...describePriorities(decision));
  if (decision.askedMs > 0)
    lines.push(`waited ${decision.askedMs} ms for the control plane to decide on shared limits`);
  if (decision.outputCap > 0)
    lines.push(
      `output was capped at ${decision.outputCap} tokens, the amount remaining under a limit with reserve: Strict`,
    );
  if (decision.waitMs > 0) lines.push(`retry after ${toDuration(decision.waitMs)}`);
  lines.push(...describeWhy(decision).map(withLocalEnds));
  for (const limit of decision.limits)
    lines.push(describeLimit(limit, decision), ...describeCauses(limit, decision));
  lines.push(...describeUnhealthyUpstream(decision), describeEnd(entry), ...describeGuess(entry));
  if (entry.settle?.subscription)
    lines.push('dollars are list-price equivalents: the call is on a subscription');
  lines.push(...describeFailure(entry));
  return `${lines.join('\n')}\n`;
}

function describeCaller(decision: DecisionLine): string {
  // The program at --url may omit any field.
  const { revision, agent, tenant, user = UNKNOWN, userVerified, session, pod = '' } = decision;
  const ofUser = `${userVerified ? 'verified user' : 'user'} ${user}`;
  if (toPartName('pod', pod) === 'pod')
    return `by revision ${revision}, for agent ${agent} in ${tenant}, ${ofUser}, session ${session}`;
  return [
    `for agent ${agent}${tenant === 'default' ? '' : ` in ${tenant}`}`,
    ...(userVerified || isUserName(user) ? [ofUser] : []),
    ...(session === UNKNOWN ? [] : [`session ${session}`]),
  ].join(', ');
}

function describeWhy(decision: DecisionLine): string[] {
  const { reason, policy, detail } = decision;
  // A call that a runaway rule held has a detail, but no reason.
  if (reason === '') return detail === undefined ? [] : [detail];
  if (isUpstreamFailure(decision)) return [];
  const cause = describeCause(toCauseFacts(decision, reason));
  if (reason === 'PLAN_CEILING_REACHED')
    return [
      cause,
      `the ceiling is set by policy ${policyName(policy)}`,
      'after an early reset, one call through Flyball without the ceiling renews the reading at once',
    ];
  if (reason !== 'STOPPED') return [cause];
  const stop =
    policy === ''
      ? 'run flyball stops --history to see who stopped it and why'
      : `stopped by the stops field of policy ${policyName(policy)}`;
  return [cause, stop];
}

function describeFailure({ decision, settle }: LogEntry): string[] {
  const { reason, host } = settle ?? decision;
  if (reason === '' || (host === undefined && !isUpstreamFailure(decision))) return [];
  const cause = describeCause({ reason, host });
  return toPartName('pod', decision.pod) === 'pod' ? [cause] : [cause, CHECK_CONNECTION];
}

function describeKeys({ keys }: DecisionLine): string[] {
  const pairs = Object.entries(keys ?? {}).map(([part, value]) => `${part} ${value}`);
  return pairs.length === 0 ? [] : [`with ${pairs.join(', ')}`];
}

function describeLasting({ modelChange, budgetNote, reason }: DecisionLine): string[] {
  const pace = 'the budget is not exhausted: "left" is the amount that its pacing allowed at that time';
  return [
    ...(modelChange === undefined ? [] : [`the call ${describeModelChange(modelChange)}`]),
    ...(budgetNote === undefined ? [] : [`the model ${describeBudgetNote(budgetNote)}`]),
    ...(reason === 'PACE_EXCEEDED' ? [pace] : []),
  ];
}

function describePriorities({ priorities }: DecisionLine): string[] {
  if (priorities === undefined) return [];
  const { namespace, cluster } = priorities;
  const inCluster =
    cluster === namespace
      ? ''
      : `; under cluster limits, priority ${cluster} with weight ${WEIGHTS[cluster]}`;
  return [
    `priority ${namespace}: weight ${WEIGHTS[namespace]} when a shared limit is full, compared with ${WEIGHTS.Normal} for Normal${inCluster}`,
  ];
}

function describeCall({ kind, upstream, model, tool, fromModel, host }: DecisionLine): string {
  if (fromModel) return `call to tool ${tool}, requested by ${upstream} ${model}`;
  const known = [upstream, model, tool].filter((part) => !['', UNKNOWN, UNREADABLE_MODEL].includes(part));
  const target = known.join(' ') || host;
  return target === undefined ? `${kind} call` : `${kind} call to ${target}`;
}

function describeUnhealthyUpstream({ limits, upstream }: DecisionLine): string[] {
  const line = `${upstream} was unhealthy, so an adaptive limit was reduced or paused: see the sidecar log for the cause`;
  return limits.some(({ limit }) => isAdded(limit)) ? [line] : [];
}

function describeGuess({ decision, settle }: LogEntry): string[] {
  if (settle?.priceGuessed) return [`~ the price of this call is a guess: ${GUESS_FIX}`];
  return decision.priceGuessed ? [`~ the cost was estimated using a guessed price: ${GUESS_FIX}`] : [];
}

function describeEnd({ decision, settle }: LogEntry): string {
  if (settle === undefined) return notSettled(decision);
  return decision.fromModel ? 'passed to the agent or the provider for execution' : describeSettle(settle);
}

function describeLimit(limit: LimitLine, { priceGuessed, pod }: DecisionLine): string {
  const unit = UNITS.find((known) => known === limit.unit);
  const amount = (steps: number): string =>
    unit === undefined
      ? `${steps} ${limit.unit}`
      : describeAmount(unit, steps, [limit.remaining, limit.requested]);
  const parts = limit.per.split(',').map((part) => toPartName(part, pod));
  const key = limit.per === '' ? 'one bucket for all calls' : `per ${parts.join()}`;
  const name = limitLabel(policyLabel({ namespace: limit.namespace, name: limit.policy }), limit.limit);
  if (limit.limit.endsWith(PAUSED)) return `limit ${name}: ${toPauseWords(parts)}`;
  const bound = `limit ${name}: ${unit === undefined ? amount(limit.quota) : describeQuota(unit, limit)} (${key})`;
  if (unit === 'ArgumentSum') return `${bound}; arguments and their sums are not recorded`;
  // Omit the amounts if both are 0. In that case the call's cost in this unit was unknown, so the remaining amount was
  // not read.
  return limit.requested === 0 && limit.remaining === 0
    ? bound
    : `${bound}, left ${amount(limit.remaining)}, requested ${priceGuessed && unit === 'USD' ? '~' : ''}${amount(limit.requested)}`;
}

/** Returns the sentences that explain this limit's amounts. For a denial, they are those of its message. */
function describeCauses(limit: LimitLine, decision: DecisionLine): string[] {
  const unit = UNITS.find((known) => known === limit.unit);
  if (unit === undefined) return [];
  const isShort = decision.waitMs > 0 || decision.class === 'EXHAUSTED';
  const sentences = isShort ? explainNumbers({ ...limit, unit }) : [];
  return [...sentences, ...describeSetAside(limit, unit, decision)].map((sentence) => `  ${sentence}`);
}

/** Explains why a call can wait although its limit has something left. */
function describeSetAside({ period }: LimitLine, unit: Unit, decision: DecisionLine): string[] {
  if (unit === 'Concurrency' && decision.priorities && decision.priorities.namespace !== 'Critical')
    return [
      `Free slots are kept for higher priorities that have needed them in the last ${KEPT_MS / 1_000} s.`,
    ];
  const isWaiting = decision.outcome === 'hold' || decision.reason === UNIT_TABLE[unit].reason;
  if (!isWaiting || !period || !METERED_UNITS.has(unit)) return [];
  return [
    'A budget holds a call while running calls could use up the rest at their maximum cost.',
    'To run more at once, set a lower max_tokens, raise the budget, or change assumeMaxCost: see docs/explanation/limits.md#maximum-costs',
  ];
}

/** A budget is "per day" instead of "for today", because the decision may be old. */
function describeQuota(unit: Unit, { quota, windowSeconds, period }: LimitLine): string {
  const known = PERIODS.find((name) => name === period);
  const allowance = describeAllowance({ unit, quota, windowSeconds: known ? 0 : windowSeconds });
  return known ? `${allowance} ${periodWords(known)}` : allowance;
}

function describeSettle(settle: SettleLine): string {
  const tokens = `${totalInputTokens(settle)} input and ${settle.outputTokens} output tokens`;
  const cause =
    settle.outcome === 'ok'
      ? 'the response reported no usage'
      : 'the call ended early, and the provider may bill more than it sent';
  const source = settle.estimated ? ` (estimated: ${cause})` : '';
  const reason = settle.reason === '' ? '' : ` (${settle.reason})`;
  const dollars = `${settle.priceGuessed ? '~' : ''}${toDollars(settle.costMicros)}`;
  const cost = settle.costUnknown
    ? `cost ${markUnknown(dollars, { spendMicros: settle.costMicros, unpricedCalls: 1 })}`
    : dollars;
  const cut = settle.cut ? '; the response was truncated at that cap' : '';
  return `ended ${settle.outcome} with status ${settle.status}${reason} after ${settle.durationMs} ms: ${tokens}, ${cost}${source}${cut}`;
}

function notSettled({ outcome, reason }: DecisionLine): string {
  if (outcome === 'deny' && reason !== '' && executedOf({ reason }) === null)
    return 'may have been executed, and was not charged to any limit';
  return outcome === 'deny' || outcome === 'aborted'
    ? 'not executed, and not charged to any limit'
    : 'not finished yet';
}
