// Renders agents and limits for `top`.

import { toDollars, toRoundedUsd, type UsdFormat, usdColumn } from '../../core/call/dollars.ts';
import { parseRunName, toPartName } from '../../core/call/pod-name.ts';
import { toDuration } from '../../core/common/duration.ts';
import { limitLabel } from '../../core/denial/denial.ts';
import { toSteps } from '../../core/page/shown-limits.ts';
import { toGuessNote } from '../../core/prices/guess-words.ts';
import { toSubscriptionNote } from '../../core/prices/subscription-words.ts';
import { describeUnknown } from '../../core/prices/unknown-words.ts';
import type { KeyView, LimitView } from '../../core/view/limit-view.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import type { ShareBound } from '../../operator/shares-view.ts';
import type { AgentView } from '../../sidecar/observe/views/top-view.ts';
import { PLAIN } from '../command/output-style.ts';
import { planLines } from '../terminal/plan-table.ts';
import { type TableShape, tableLines } from '../terminal/table.ts';
import { spendText } from '../terminal/usage-table.ts';
import type { MergedView, RatedAgent } from './merge-views.ts';

const AGENTS: TableShape = {
  head: ['agent', 'calls/s', 'open', 'held now', 'denied', 'tokens/min', 'USD'],
  words: 1,
};
/** The table whose rows are `limitRows`. */
export const LIMITS: TableShape = {
  head: ['limit', 'unit', 'key', 'used', 'left', 'resets'],
  words: 3,
};

/** Maximum length of a key value in a table. */
const MAX_VALUE = 40;

/** Renders the page: tables of agents, subscription plans and limits. */
export function topPage(view: MergedView, style = PLAIN, place: 'cluster' | 'machine' = 'cluster'): string[] {
  const { agents, limits, omittedKeys } = view;
  const format = usdColumn(agents.map(({ spendMicros }) => spendMicros));
  return [
    place === 'machine' && view.namespace === 'default'
      ? `flyball ${view.flyball}`
      : `flyball ${view.flyball}, namespace ${view.namespace}, revision ${view.revision}`,
    '',
    ...(agents.length === 0
      ? ['No agent has made a call yet.']
      : tableLines(
          AGENTS,
          agents.map((agent) => agentCells(agent, format)),
          style,
        )),
    ...describeGuesses(agents),
    ...describeUnknown({ unpricedCalls: agents.reduce((sum, each) => sum + (each.unpricedCalls ?? 0), 0) }),
    ...describeSubscriptions(agents),
    ...planLines(view.plans ?? [], style),
    '',
    ...(limits.length === 0 ? [toEmptyMessage(view)] : tableLines(LIMITS, limitRows(limits), style)),
    ...(omittedKeys === 0 ? [] : [`and ${omittedKeys} keys with lower usage`]),
  ];
}

function describeSubscriptions(agents: readonly AgentView[]): string[] {
  const micros = agents.reduce((sum, { subscriptionMicros = 0 }) => sum + subscriptionMicros, 0);
  return micros === 0 ? [] : [toSubscriptionNote(toDollars(micros))];
}

function describeGuesses(agents: readonly AgentView[]): string[] {
  const micros = agents.reduce((sum, { guessedMicros = 0 }) => sum + guessedMicros, 0);
  return micros === 0 ? [] : [toGuessNote(toDollars(micros))];
}

/**
 * Returns the message for an empty view. A sidecar with a control plane may still be waiting for its first policies.
 */
function toEmptyMessage({ revision }: MergedView): string {
  return revision === 0
    ? 'No policies have been received yet: every call is denied.'
    : 'No rate, budget or concurrency limit is active.';
}

function agentCells(agent: RatedAgent, format: UsdFormat): string[] {
  return [
    toPrintable(agent.agent, MAX_VALUE),
    agent.callsPerSecond.toFixed(1),
    String(agent.openCalls),
    String(agent.heldNow),
    String(agent.refused),
    agent.tokensPerMinute.toFixed(0),
    spendText(agent, format),
  ];
}

/** The rows of the table of limits, one for each of `limits`. */
export function limitRows(limits: readonly KeyView[]): string[][] {
  const inDollars = limits.filter(({ unit }) => unit === 'USD');
  const format = usdColumn(inDollars.map(({ remaining }) => toSteps('USD', remaining)));
  return limits.map((limit) => limitCells(limit, format));
}

function limitCells(limit: KeyView, format: UsdFormat): string[] {
  const shown = (amount: number | string = 0, toText = format): string =>
    limit.unit === 'USD' ? toText(toSteps('USD', amount)) : String(amount);
  return [
    limitLabel(limit.policy, limit.limit) + (limit.mode === 'Shadow' ? ' (Shadow)' : ''),
    boundOf(limit),
    keyOf(limit),
    `${limit.usedPercent} %`,
    limit.extra === undefined
      ? shown(limit.remaining)
      : `${shown(limit.remaining)} (${shown(limit.used, toRoundedUsd)} used, ${limit.extra} extra)`,
    resetOf(limit),
  ];
}

/** Formats a key as `part=value` pairs. */
export function keyOf({ key, verifiedUser, runOf }: Pick<KeyView, 'key' | 'verifiedUser' | 'runOf'>): string {
  const values = Object.entries(key).map(([part, value]) =>
    part === 'pod' && runOf !== undefined
      ? `agent=${toPrintable(runOf, MAX_VALUE)} run=${parseRunName(value)?.pid}`
      : `${toPartName(part, value)}=${toPrintable(value, MAX_VALUE)}`,
  );
  if (verifiedUser !== undefined) values.push(`(verified: ${toPrintable(verifiedUser, MAX_VALUE)})`);
  return values.length === 0 ? '-' : values.join(' ');
}

/** The unit of a limit, followed by its window or calendar period if it has one. */
export function boundOf({ unit, windowSeconds, period }: ShareBound): string {
  if (period !== undefined) return `${unit}/${period}`;
  return windowSeconds === 0 ? unit : `${unit}/${windowOf(windowSeconds)}`;
}

function resetOf({ resetSeconds }: LimitView): string {
  if (resetSeconds === null) return 'never';
  return resetSeconds === 0 ? '-' : toDuration(1_000 * resetSeconds);
}

function windowOf(seconds: number): string {
  if (seconds % 3_600 === 0) return `${seconds / 3_600}h`;
  return seconds % 60 === 0 ? `${seconds / 60}m` : `${seconds}s`;
}
