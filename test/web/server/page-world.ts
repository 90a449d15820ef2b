// The web UI server with an in-memory source and a frozen clock.

import { onTestFinished } from 'vitest';
import { applyVerdict } from '../../../core/approvals/approval-list.ts';
import type { BudgetAction } from '../../../core/budgets/budget-action.ts';
import { type HourSum, NO_AMOUNTS, sumAmounts } from '../../../core/history/hour-sum.ts';
import type { HistoryQuery, HistoryReader, Span } from '../../../core/history/usage-history.ts';
import type { ActionHistory, PageState } from '../../../core/page/page-source.ts';
import { applyAction, type StopAction } from '../../../core/stops/stop-action.ts';
import type { AccessDenial, PageAccess, Viewer } from '../../../web/server/access.ts';
import { createPageServer } from '../../../web/server/page-server.ts';
import type { PageSource } from '../../../web/server/page-source.ts';
import { NOW, stateOf } from '../../core/page/samples.ts';
import { SILENT } from '../../silent-log.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { pageAt } from './page-client.ts';

const A = new Set(['a']);

/** Keyed by the `viewer` header. */
const VIEWERS: Readonly<Record<string, Viewer | AccessDenial>> = {
  otto: { status: 403, detail: 'Ask for a role.' },
  root: { name: 'root', reads: 'all', acts: 'all' },
  ann: { name: 'ann', reads: A, acts: A },
  rita: { name: 'rita', reads: 'all', acts: new Set() },
};

const viewer: PageAccess['viewer'] = async ({ headers }) =>
  VIEWERS[String(headers.viewer)] ?? { status: 401, detail: 'Sign in.' };
const signIn: NonNullable<PageAccess['signIn']> = async (_, token = '') =>
  token === 'wrong' ? { status: 401, detail: 'No.' } : `session=${token}`;

/** One call in the hour of `atMs`. */
export function sumOf(agent: string, spendMicros: number, atMs = NOW, given: Partial<HourSum> = {}): HourSum {
  const names = {
    namespace: 'a',
    agent,
    user: 'ann',
    session: 's',
    tool: 'unknown',
    model: 'm',
    upstream: 'u',
    labels: '',
    claims: '',
    tags: '',
    project: '',
    client: '',
    policies: '',
    reason: '',
    limit: '',
  };
  return { ...names, ...NO_AMOUNTS, calls: 1, spendMicros, hourMs: atMs - (atMs % 3_600_000), ...given };
}

function createHistory(sums: readonly HourSum[], queries: HistoryQuery[]): HistoryReader {
  const within = ({ fromMs, toMs }: Span) => sums.filter(({ hourMs }) => fromMs <= hourMs && hourMs < toMs);
  return {
    revisions: async (spans) => spans.map((span) => within(span).length),
    query: async (query) => {
      queries.push(query);
      const { by, where: { namespace, agent } = {} } = query;
      const groups = new Map<string, HourSum[]>();
      for (const sum of within(query)) {
        if (namespace?.includes(sum.namespace) === false || agent?.includes(sum.agent) === false) continue;
        const key = by.map((part) => sum[part]).join('\n');
        if (groups.get(key)?.push(sum) === undefined) groups.set(key, [sum]);
      }
      return [...groups.values()].map((group) => ({
        ...Object.fromEntries(by.map((part) => [part, group[0]?.[part]])),
        ...sumAmounts(group),
      }));
    },
  };
}

export async function startPage(
  given: Partial<PageState> = {},
  sums: HourSum[] = [],
  past: Partial<ActionHistory> = {},
) {
  const clock = new VirtualClock();
  clock.setWall(NOW);
  const world = {
    state: stateOf(given),
    reads: 0,
    queries: [] as HistoryQuery[],
    extras: [] as BudgetAction[],
  };
  const acts = {
    budgets: [],
    policies: [],
    ...past,
    stops: [...(past.stops ?? [])],
    answers: [...(past.answers ?? [])],
  };
  const source: PageSource = {
    history: createHistory(sums, world.queries),
    state: async () => {
      world.reads += 1;
      return world.state;
    },
    actions: async () => acts,
    approvals: async () => world.state.approvals,
    approvalCall: async (id) => `the whole call of ${id}`,
    stop: async (act) => {
      acts.stops.push(act);
      world.state = { ...world.state, stops: applyAction(world.state.stops as StopAction[], act) };
      return { outcome: 'done' };
    },
    answer: async (said) => {
      const { list: book, result, answered } = applyVerdict(world.state.approvals, said, clock.wallMs());
      if (answered) acts.answers.push(answered);
      world.state = { ...world.state, approvals: book.filter(({ state }) => state === 'open') };
      return result;
    },
    findBudgets: async ({ limit, key }) => ({
      rules: [],
      buckets: ['', 'eve'].map((user) => ({
        ruleId: `RateLimitPolicy/${limit}/USD/agent/Day`,
        kind: 'key',
        payer: '',
        key: ['trusted', user, ...Object.values(key)],
      })),
    }),
    changeBudget: async (act) => {
      world.extras.push(act);
      return { outcome: 'done', units: 1, limit: 0, extra: 0, spent: 0, left: 0 };
    },
  };
  const access: PageAccess = { proof: 'sign-in', viewer, actor: viewer, signIn };
  const server = await createPageServer({ host: '127.0.0.1', port: 0, source, access, clock, log: SILENT });
  onTestFinished(() => server.close(0));
  const as = (name: string, timeZone?: string) => pageAt(server.port, timeZone, { viewer: name });
  return { world, acts, source, clock, as, port: server.port, root: as('root') };
}
