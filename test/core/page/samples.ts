// Sample data for the web UI, at 14:30 UTC on Monday, 14 December 2026.

import type { Approval } from '../../../core/approvals/approval.ts';
import type { Violation } from '../../../core/denial/denial.ts';
import type { AgentActivity, LimitedDecision } from '../../../core/page/agent-activity.ts';
import type { PageLimit, PageState } from '../../../core/page/page-source.ts';
import type { ViewerContext } from '../../../core/page/viewer-context.ts';
import type { StopTarget } from '../../../core/policy/stop-rule.ts';
import type { StopAction } from '../../../core/stops/stop-action.ts';

export const NOW = Date.UTC(2026, 11, 14, 14, 30);
export const MINUTE = 60_000;
export const DAY = 86_400_000;
export const MIDNIGHT = NOW + 570 * MINUTE;
export const USD = 1_000_000;

export const CONTEXT: ViewerContext = {
  reads: 'all',
  acts: 'all',
  shown: 'all',
  wallMs: NOW,
  timeZone: 'UTC',
  toId: String,
};

export function stateOf(given: Partial<PageState> = {}): PageState {
  const sidecars = { connected: 1, silent: 0, behind: 0 };
  return {
    revision: 1,
    sidecars,
    limits: [],
    omittedKeys: 0,
    agents: [],
    stops: [],
    approvals: [],
    policiesWithSelectors: new Set(),
    ...given,
  };
}

/** An agent whose last call was allowed two minutes ago. */
export function agentOf(agent: string, given: Partial<AgentActivity> = {}): AgentActivity {
  return {
    namespace: 'a',
    agent,
    lastAllowedMs: NOW - 2 * MINUTE,
    openCalls: 0,
    heldCalls: 0,
    decisions: [],
    ...given,
  };
}

/** $25 a day for each agent. */
export function budgetOf(agent: string, left: string, given: Partial<PageLimit> = {}): PageLimit {
  return {
    policy: 'a/team',
    limit: 'day',
    unit: 'USD',
    mode: 'Enforce',
    match: {},
    key: { agent },
    quota: '25.00',
    burst: '25.00',
    remaining: left,
    windowSeconds: 86_400,
    period: 'Day',
    timeZone: 'UTC',
    usedPercent: 0,
    resetSeconds: 0,
    ...given,
  };
}

/** That budget with a shortage: it has `left` dollars, and the next call needs $1. */
export function shortOf(agent: string, left: number, given: Partial<PageLimit> = {}): PageLimit {
  const shortage = { missing: (1 - left) * USD, available: Math.max(0, left * USD), untilMs: MIDNIGHT };
  return budgetOf(agent, left.toFixed(2), { shortage, ...given });
}

export const VIOLATION: Violation = {
  policy: { namespace: 'a', name: 'team', revision: 1 },
  limit: 'day',
  unit: 'USD',
  per: ['agent'],
  quota: 25 * USD,
  windowSeconds: 86_400,
  period: 'Day',
  remaining: 100_000,
  requested: USD,
};

/** A denial by that budget one minute ago, lasting until midnight. */
export function denialOf(given: Partial<LimitedDecision> = {}): LimitedDecision {
  return {
    id: 'd1',
    atMs: NOW - MINUTE,
    outcome: 'deny',
    user: 'ann',
    session: 's',
    subject: 'gpt-5',
    detail: '',
    reason: 'BUDGET_EXHAUSTED',
    waitMs: 571 * MINUTE,
    policy: 'a/team',
    limit: 'day',
    violation: VIOLATION,
    ...given,
  };
}

/** A request to add $5 to that budget. */
export function requestOf(agent: string, given: Partial<Approval> = {}): Approval {
  const { namespace = 'a' } = given;
  const rule = `RateLimitPolicy/${namespace}/team/day/USD/agent/Day`;
  return {
    id: `r-${agent}`,
    namespace,
    agent,
    user: 'ann',
    policy: `${namespace}/team`,
    what: 'more',
    digest: '',
    shown: '',
    subject: agent,
    state: 'open',
    askedMs: NOW - MINUTE,
    untilMs: NOW + 570 * MINUTE,
    by: '',
    answeredMs: 0,
    claim: '',
    isNotified: false,
    isWaiting: true,
    budget: { rule, key: ['trusted', '', agent], payer: '', unit: 'USD', amount: 5 * USD },
    ...given,
  };
}

/** A stop issued at 13:40, with no expiry. */
export function stopOf(target: StopTarget, given: Partial<StopAction> = {}): StopAction {
  return {
    kind: 'stop',
    target,
    by: 'Ben',
    atMs: NOW - 50 * MINUTE,
    untilMs: Number.POSITIVE_INFINITY,
    reason: '',
    ...given,
  };
}
