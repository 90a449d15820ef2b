// How fast does the web UI respond with 10,000 agents, and how long does it block the event loop?
//
// Uses the real server and the real history. Each agent has made calls on each of 15 days, and one in ten is denied.
// Before each request, agents call again and a second passes. Totals are cached for ten seconds; the "summed again"
// case waits until they are recomputed.

import { monitorEventLoopDelay } from 'node:perf_hooks';
import { HOUR_MS, type HourSum, NO_AMOUNTS } from '../core/history/hour-sum.ts';
import type { AgentActivity, LimitedDecision } from '../core/page/agent-activity.ts';
import { openHistory } from '../lib/history/sqlite-history.ts';
import { createClock } from '../lib/runtime/clock.ts';
import { createLineWriter } from '../lib/runtime/line-writer.ts';
import { createLog } from '../lib/runtime/log.ts';
import { createPageServer } from '../web/server/page-server.ts';
import type { PageSource } from '../web/server/page-source.ts';
import { median } from './percentile.ts';
import { printRatio, printTable } from './report.ts';

const AGENTS = 10_000;
const DAYS = 15;
const ROUNDS = 9;
const DAY_MS = 24 * HOUR_MS;
const NOON_MS = Date.now() - (Date.now() % DAY_MS) + 12 * HOUR_MS;

const DENIAL: LimitedDecision = {
  id: 'id',
  atMs: NOON_MS,
  outcome: 'deny',
  user: 'user',
  session: 'session',
  subject: 'model',
  reason: 'TOKEN_RATE_EXCEEDED',
  waitMs: HOUR_MS,
  policy: '',
  limit: 'tokens',
  detail: '',
};

const agents = Array.from({ length: AGENTS }, (_, at): AgentActivity => {
  const namespace = `team-${at % 99}`;
  const decisions = at % 10 === 0 ? [{ ...DENIAL, policy: `${namespace}/policy` }] : [];
  return {
    namespace,
    agent: `agent-${at}`,
    lastAllowedMs: NOON_MS - 1,
    openCalls: 0,
    heldCalls: 0,
    decisions,
  };
});

function sumsAt(hourMs: number): HourSum[] {
  return agents.map(({ namespace, agent }, at) => ({
    namespace,
    agent,
    user: `user-${at % 500}`,
    session: agent,
    tool: 'unknown',
    model: 'model',
    upstream: 'openai',
    labels: '',
    claims: '',
    tags: '',
    project: '',
    client: '',
    ...NO_AMOUNTS,
    hourMs,
    calls: 1,
    spendMicros: (at * 7_919) % 100_003,
  }));
}

const history = openHistory(undefined);
for (let ago = DAYS - 1; ago >= 0; ago--) await history.add(sumsAt(NOON_MS - ago * DAY_MS));

const unused = (): never => {
  throw new Error('nobody acts here');
};
const sidecars = { connected: AGENTS, silent: 0, behind: 0 };
const source: PageSource = {
  history,
  stop: unused,
  answer: unused,
  findBudgets: unused,
  changeBudget: unused,
  state: async () => ({
    revision: 1,
    sidecars,
    agents,
    limits: [],
    omittedKeys: 0,
    stops: [],
    approvals: [],
  }),
  acts: async () => ({ stops: [], answers: [], budgets: [], policies: [] }),
};
let nowMs = 0;
const viewer = async () => ({ name: 'bench', reads: 'all', acts: 'all' }) as const;
const server = await createPageServer({
  host: '127.0.0.1',
  port: 0,
  source,
  access: { proof: 'none', viewer, actor: viewer },
  clock: { ...createClock(), nowMs: () => nowMs, wallMs: () => NOON_MS },
  log: createLog({
    process: 'sidecar',
    level: 'warn',
    writer: createLineWriter({ to: 2, bufferBytes: 0, flushMs: 100 }),
  }),
});

async function measure(paths: readonly string[], laterMs: number) {
  await history.add(sumsAt(NOON_MS).slice(0, 100));
  nowMs += laterMs;
  const delay = monitorEventLoopDelay({ resolution: 1 });
  delay.enable();
  const [startMs, before] = [performance.now(), process.cpuUsage()];
  const sizes = await Promise.all(
    paths.map(async (path) => {
      const response = await fetch(`http://127.0.0.1:${server.port}/v1/page/${path}`);
      if (!response.ok) throw new Error(await response.text());
      return (await response.arrayBuffer()).byteLength;
    }),
  );
  delay.disable();
  const { user, system } = process.cpuUsage(before);
  return {
    ms: performance.now() - startMs,
    cpuMs: (user + system) / 1_000,
    loopMs: delay.max / 1e6,
    bytes: sizes.reduce((sum, each) => sum + each),
  };
}

async function repeat(laterMs: number, ...paths: string[]) {
  await measure(paths, 10_000);
  const all: Awaited<ReturnType<typeof measure>>[] = [];
  for (let round = 0; round < ROUNDS; round++) all.push(await measure(paths, laterMs));
  return {
    ms: median(all.map(({ ms }) => ms)),
    cpuMs: median(all.map(({ cpuMs }) => cpuMs)),
    loopMs: median(all.map(({ loopMs }) => loopMs)),
    bytes: all[0]?.bytes ?? 0,
  };
}

const results = {
  'first screen, the first time': await measure(['overview', 'rows'], 0),
  'first screen, summed again': await repeat(10_000, 'overview', 'rows'),
  overview: await repeat(1_000, 'overview'),
  search: await repeat(1_000, 'rows?q=agent-1'),
  'search, summed again': await repeat(10_000, 'rows?q=agent-1'),
  'ordered by limit': await repeat(1_000, 'rows?order=-limit'),
  'one agent': await repeat(1_000, 'agents/agent-10'),
};
await server.close(0);
await history.close();

printTable(
  ['', 'ms', 'CPU ms', 'longest wait of the loop, ms', 'bytes'],
  Object.entries(results).map(([name, { ms, cpuMs, loopMs, bytes }]) => [
    name,
    ms.toFixed(0),
    cpuMs.toFixed(0),
    loopMs.toFixed(0),
    String(bytes),
  ]),
);
printRatio('first_screen_vs_1_s', results['first screen, summed again'].ms / 1_000);
printRatio('search_vs_200_ms', results.search.ms / 200);
