// Snapshots of fictional teams, for web UI tests and screenshots.

import type { Approval } from '../../../core/approvals/approval.ts';
import type { Unit } from '../../../core/call/unit.ts';
import { hashString } from '../../../core/common/hash-string.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../core/common/time-units.ts';
import { type HourSum, NO_AMOUNTS } from '../../../core/history/hour-sum.ts';
import type { BucketName } from '../../../core/key/durable-usage.ts';
import type { AgentActivity, LimitedDecision } from '../../../core/page/agent-activity.ts';
import type { Overview } from '../../../core/page/page-api.ts';
import type { PageState, PolicyEdit } from '../../../core/page/page-source.ts';
import { toQuarantineAction } from '../../../core/runaways/quarantine.ts';
import type { StopAction } from '../../../core/stops/stop-action.ts';

/** Monday 14 December 2026, 14:32, in UTC, which is also the zone of the browser. */
export const NOW_MS = Date.UTC(2026, 11, 14, 14, 32);
const TODAY_MS = NOW_MS - (NOW_MS % DAY_MS);
const MIDNIGHT_MS = TODAY_MS + DAY_MS;

/** A marker placed in prompts and keys, which the web UI must never show. */
export const CANARY = 'canary-7f3a91';
export const ODD_NAMES = ['<script>alert(1)</script>', 'w'.repeat(200), 'وكيل البحث الأول'] as const;

/** A limit in a scene. Amounts are in base units. */
export type SceneLimit = {
  readonly policy: string;
  readonly limit: string;
  readonly key: Readonly<Record<string, string>>;
  readonly unit: Unit;
  readonly quota: number;
  readonly used: number;
  readonly period?: 'Day' | 'Month';
  readonly windowSeconds: number;
  readonly resetSeconds: number;
  readonly per?: readonly string[];
  readonly stepsPerMinute?: number;
  /** What the next call needs. */
  readonly needed?: number;
};

export type Scene = {
  sidecars: PageState['sidecars'];
  readonly savedNote?: string;
  readonly plans?: Overview['plans'];
  readonly processes?: Overview['processes'];
  readonly sums: HourSum[];
  readonly agents: AgentActivity[];
  readonly limits: SceneLimit[];
  readonly stops: StopAction[];
  readonly approvals: Approval[];
  readonly edits: PolicyEdit[];
};

type Member = {
  readonly agent: string;
  readonly namespace: string;
  /** Dollar amounts for today, for a past working day, and for the daily budget. */
  readonly today: number;
  readonly usual?: number;
  readonly budget?: number;
  readonly state?:
    | 'idle'
    | 'held'
    | 'asks'
    | 'denied'
    | 'asks for a tool'
    | 'stopped'
    | 'runaway'
    | undefined;
};

const LOOP = 'The same tool was called 61 times with the same arguments';
const MODELS = ['claude-sonnet-4-5', 'gpt-5.1', 'claude-haiku-4-5', 'gpt-5-mini'];
const USERS = ['lead', 'sre', 'analyst', 'on-call'];
const micros = (dollars: number): number => Math.round(1e6 * dollars);
/** Deterministic noise from 0 to 1, derived from a string. */
const noise = (words: string): number => ((hashString(words) >>> 0) % 1_000) / 1_000;

export function emptyScene(): Scene {
  const sidecars = { connected: 0, silent: 0, behind: 0 };
  return { sidecars, sums: [], agents: [], limits: [], stops: [], approvals: [], edits: [] };
}

/** One agent on its first day, which has spent a fraction of a cent. */
export function oneAgentScene(): Scene {
  return sceneOf([{ agent: 'coder', namespace: 'default', today: 0.0042, budget: 5 }]);
}

/** Fourteen agents with four weeks of history. One awaits approval, one is denied, and two are stopped. */
export function busyScene(): Scene {
  const scene = sceneOf([
    { agent: 'researcher', namespace: 'research', usual: 21, today: 24.87, budget: 25, state: 'asks' },
    { agent: 'code-review', namespace: 'platform', usual: 19, today: 24.96, budget: 25, state: 'denied' },
    { agent: 'test-fixer', namespace: 'platform', usual: 12, today: 5.2, budget: 25, state: 'stopped' },
    { agent: 'support-triage', namespace: 'support', usual: 11, today: 5.69, budget: 25 },
    { agent: 'nightly-eval', namespace: 'research', usual: 10, today: 10.42, budget: 25, state: 'idle' },
    { agent: 'data-cleaner', namespace: 'data', usual: 8, today: 3.2, budget: 15, state: 'runaway' },
    { agent: 'translator', namespace: 'support', usual: 7, today: 8.12, budget: 10, state: 'held' },
    ...[
      'doc-writer',
      'fraud-detection',
      'invoice-reader',
      'sql-helper',
      'release-notes',
      'alert-explainer',
      'changelog',
    ].map((agent, at) => ({
      agent,
      namespace: at % 2 ? 'payments' : 'platform',
      usual: 6 - 0.8 * at,
      today: 3.1 - 0.4 * at,
      budget: 25,
    })),
  ]);
  scene.edits.push({
    atMs: NOW_MS - 274 * MINUTE_MS,
    by: 'sre',
    policy: 'support/agents',
    change: 'changed',
    revision: 14,
  });
  scene.limits.push(monthBudget(scene, 3_500), {
    policy: 'support/agents',
    limit: 'calls',
    key: { agent: 'support-triage' },
    unit: 'Requests',
    quota: 120,
    used: 41,
    windowSeconds: 60,
    resetSeconds: 20,
  });
  return scene;
}

/** Agents whose names look like markup or could break a line, and one that awaits approval of a tool call. */
export function oddScene(): Scene {
  const states = ['asks', 'stopped', 'denied'] as const;
  return sceneOf([
    ...ODD_NAMES.map((agent, at) => ({
      agent,
      namespace: 'odd',
      usual: 4,
      today: 5,
      budget: 5,
      state: states[at],
    })),
    { agent: 'plain', namespace: 'odd', usual: 4, today: 1, budget: 5, state: 'asks for a tool' },
  ]);
}

/** Sixty agents whose names differ only at the end. The four that have spent most are blocked. */
export function longNamesScene(): Scene {
  const states = ['asks', 'stopped', 'denied', 'asks for a tool'] as const;
  return sceneOf(
    Array.from({ length: 60 }, (_, at) => ({
      agent: `customer-support-ticket-triage-production-europe-west-${at + 10}`,
      namespace: 'customer-support-production',
      today: 25 - at / 3,
      budget: 25,
      state: states[at],
    })),
  );
}

/** One agent that is waiting for approval of a payment. See `Approval` for `shown`. */
export function paymentScene(shown: string): Scene {
  const member = { agent: 'payer', namespace: 'default', today: 1, budget: 5 };
  return { ...sceneOf([member]), approvals: [{ ...questionOf(member), what: 'pay at bank', shown }] };
}

/**
 * 10,000 agents in 40 namespaces, of which 250 are in a stopped namespace and 13 await approval. Each has `days` of
 * history.
 */
export function crowdScene(days = 0): Scene {
  const kinds = ['support', 'crawler', 'review', 'sql-runner', 'translator', 'writer', 'planner'];
  const scene = { ...emptyScene(), sidecars: { connected: 2_000, silent: 0, behind: 0 } };
  for (let at = 0; at < 10_000; at++) {
    const agent = `${kinds[at % kinds.length]}-${String(at).padStart(4, '0')}`;
    const member = {
      agent,
      namespace: `team-${String(1 + (at % 40)).padStart(2, '0')}`,
      today: 0.05 / (0.011 + noise(agent)),
    };
    scene.agents.push(activityOf(member));
    if (at % 40 === 7 && at < 499) scene.approvals.push(questionOf({ ...member, budget: 5, state: 'asks' }));
    for (let ago = 0; ago <= days; ago++)
      scene.sums.push(sumOf(member, TODAY_MS - ago * DAY_MS + 9 * HOUR_MS, micros(member.today)));
    if (at < 499) scene.limits.push(dayBudget({ ...member, budget: 5 }));
  }
  scene.stops.push({
    ...stopOf('', 'team-22'),
    target: { namespace: 'team-22' },
    reason: 'a key has leaked',
  });
  return scene;
}

/** What an agent has spent in an hour. */
export function sumOf(
  { agent, namespace }: Pick<Member, 'agent' | 'namespace'>,
  hourMs: number,
  spendMicros: number,
): HourSum {
  const pick = (list: readonly string[], words: string): string =>
    list[Math.floor(list.length * noise(words))] ?? '';
  return {
    ...NO_AMOUNTS,
    hourMs,
    namespace,
    agent,
    spendMicros,
    calls: Math.ceil(spendMicros / 19_000),
    user: pick(USERS, agent),
    model: pick(MODELS, agent + ((hourMs / HOUR_MS) % 2)),
    session: `run-${Math.floor(1e3 + 9e3 * noise(agent))}`,
    tool: 'unknown',
    upstream: 'openai',
    labels: '',
    claims: '',
    tags: '',
    project: '',
    client: '',
    policies: '',
    reason: '',
    limit: '',
  };
}

export function bucketOf({ policy, limit, unit, key, period }: SceneLimit): BucketName {
  const kind = policy.startsWith('/') ? 'ClusterRateLimitPolicy' : 'RateLimitPolicy/';
  const ruleId = `${kind}${policy}/${limit}/${unit}/${Object.keys(key).join('+')}/${period}`;
  return { ruleId, kind: 'key', key: ['trusted', '', ...Object.values(key)], payer: '' };
}

function sceneOf(members: readonly Member[]): Scene {
  const scene = { ...emptyScene(), sidecars: { connected: members.length, silent: 0, behind: 0 } };
  for (const member of members) {
    scene.sums.push(...historyOf(member));
    scene.agents.push(activityOf(member));
    scene.limits.push(dayBudget(member));
    if (member.state?.startsWith('asks')) scene.approvals.push(questionOf(member));
    if (member.state === 'runaway')
      scene.stops.push(
        toQuarantineAction(
          { runaway: '5d1c', policy: 'agents', reason: LOOP },
          member.namespace,
          NOW_MS - 2 * MINUTE_MS,
        ),
      );
    if (member.state === 'stopped') scene.stops.push(stopOf(member.agent, member.namespace));
  }
  return scene;
}

function historyOf(member: Member): HourSum[] {
  const { agent, today, usual, state } = member;
  const shares = [0.08, 0.16, 0.1, 0.22, 0.27, 0.17];
  const sums = shares.map((share, at) => sumOf(member, TODAY_MS + (9 + at) * HOUR_MS, micros(today * share)));
  if (state === 'denied' || state === 'runaway')
    sums.push({ ...sumOf(member, TODAY_MS + 14 * HOUR_MS, 0), denied: 3 });
  for (let ago = 1; usual !== undefined && ago <= 28; ago++) {
    const isWeekend = [1, 2].includes(ago % 7);
    const dollars =
      usual * (isWeekend ? 0.4 : 1) * (0.85 + 0.3 * noise(`${ago} all`)) * (0.8 + 0.3 * noise(ago + agent));
    sums.push(sumOf(member, TODAY_MS - ago * DAY_MS + (ago % 2) * HOUR_MS, micros(dollars)));
  }
  return sums;
}

function activityOf(member: Member): AgentActivity {
  const { agent, namespace, state } = member;
  const isCalling = state === undefined || state === 'held';
  return {
    agent,
    namespace,
    lastAllowedMs: isCalling ? NOW_MS : NOW_MS - 52 * MINUTE_MS,
    openCalls: isCalling ? 1 : 0,
    heldCalls: state === 'held' ? 1 : 0,
    callers: [{ user: 'sre', session: '' }],
    decisions: decisionsOf(member),
  };
}

function decisionsOf(member: Member): LimitedDecision[] {
  if (member.state !== 'denied' && member.state !== 'runaway') return [];
  const denials = [8, 40, 73].map((seconds) => denialOf(member, NOW_MS - 1_000 * seconds));
  if (member.state === 'denied') return denials;
  return denials.map((denial) => ({
    ...denial,
    reason: 'STOPPED',
    waitMs: 0,
    limit: '',
    violation: undefined,
    detail: LOOP,
  }));
}

function denialOf(member: Member, atMs: number): LimitedDecision {
  const { policy, limit, quota, used } = dayBudget(member);
  return {
    id: `01KCEH${atMs.toString(32).toUpperCase()}7QX4MB2ZTRW`,
    atMs,
    outcome: 'deny',
    user: 'sre',
    session: '',
    subject: 'gpt-5.1',
    reason: 'BUDGET_EXHAUSTED',
    waitMs: MIDNIGHT_MS - atMs,
    policy,
    limit,
    detail: '',
    violation: {
      policy: { namespace: member.namespace, name: 'agents', revision: 14 },
      limit,
      unit: 'USD',
      per: ['agent'],
      quota,
      windowSeconds: 86_400,
      period: 'Day',
      remaining: quota - used,
      requested: 200_000,
    },
  };
}

/** The daily budget of one scene member. */
export function dayBudget({ agent, namespace, today, budget = 0, state }: Member): SceneLimit {
  return {
    policy: `${namespace}/agents`,
    limit: 'daily-spend',
    key: { agent },
    unit: 'USD',
    period: 'Day',
    quota: micros(budget),
    used: micros(today),
    windowSeconds: 86_400,
    resetSeconds: (MIDNIGHT_MS - NOW_MS) / 1_000,
    needed: state === 'denied' || state === 'asks' ? Math.max(200_000, micros(budget - today) + 1) : 1,
    ...(state === 'held' && { stepsPerMinute: 9_312 }),
  };
}

/** The monthly budget that all agents of the scene share. */
export function monthBudget({ sums }: Scene, dollars: number): SceneLimit {
  const [fromMs, toMs] = [Date.UTC(2026, 11), Date.UTC(2027, 0)];
  const used = sums.reduce((sum, { hourMs, spendMicros }) => sum + (hourMs >= fromMs ? spendMicros : 0), 0);
  return {
    policy: '/company',
    limit: 'monthly-spend',
    key: {},
    unit: 'USD',
    period: 'Month',
    quota: micros(dollars),
    used,
    windowSeconds: 2_678_400,
    resetSeconds: (toMs - NOW_MS) / 1_000,
  };
}

function questionOf(member: Member): Approval {
  const { agent, namespace, state } = member;
  const limit = dayBudget(member);
  const { ruleId: rule, key, payer } = bucketOf(limit);
  const id = (hashString(agent) >>> 0).toString(16);
  const budget = { rule, key, payer, unit: 'USD', amount: micros(5), endMs: MIDNIGHT_MS } as const;
  return {
    id,
    subject: id,
    namespace,
    agent,
    user: 'lead',
    policy: limit.policy,
    state: 'open',
    askedMs: NOW_MS - 2 * MINUTE_MS,
    untilMs: MIDNIGHT_MS,
    by: '',
    answeredMs: 0,
    claim: '',
    isNotified: false,
    isWaiting: true,
    ...(state === 'asks'
      ? { what: `${limit.policy}/${limit.limit}`, digest: '', shown: '', budget }
      : { what: 'the tool delete_rows', digest: 'd', shown: '{"table":"orders"}' }),
  };
}

function stopOf(agent: string, namespace: string): StopAction {
  const times = { atMs: NOW_MS - 52 * MINUTE_MS, untilMs: Number.POSITIVE_INFINITY };
  return {
    kind: 'stop',
    target: { namespace, agent },
    by: 'sre',
    reason: 'rewrites the same test',
    ...times,
  };
}
