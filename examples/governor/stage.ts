// One run of the scenario: a model, a database and both agents, each agent its own process.

import { fork } from 'node:child_process';
import { join } from 'node:path';
import type { AnalystReport, Order } from '../agents/analyst.ts';
import { createProvider } from '../provider/provider.ts';
import { call, type Script, say } from '../provider/script/script.ts';
import type { Bill, Books, Job } from './books.ts';
import { startDatabase } from './database.ts';
import type { Addresses, Flyball } from './flyball.ts';
import { AGENTS, type Agent, LOOP, MEMES, type Phase, STOPPED } from './scenario.ts';

export type Stage = {
  /** The current records. Empty until the scenario begins. */
  books(): Books;
  /** Starts a phase. `startMs` is the start of the scenario, in Unix milliseconds. */
  play(phase: Phase, startMs: number): Promise<void>;
};

const LOOP_KEY = 'loop';
const BILL_EVERY_MS = 250;

/** A response to meme-generator streams for about three seconds, so that a stop interrupts many open streams. */
const MEME_EVENT_MS = 500;

const script: Script = ({ tools: [tool] }) => [tool === undefined ? say('Such row, wow.') : call(tool, {})];

/** Starts the mocks and agents of one run, and resolves when the agents are ready. They all exit with this process. */
export async function startStage(flyball: Flyball | undefined): Promise<Stage> {
  const model = await createProvider({
    script,
    behaviour: ({ arrival: { account } }) => ({
      thinkMs: account === LOOP_KEY ? 300 : 100,
      eventDelayMs: account === MEMES ? MEME_EVENT_MS : 0,
    }),
  });
  // Until the scenario begins, all relative times are negative.
  let zeroMs = Number.MAX_SAFE_INTEGER;
  const nowMs = (): number => Date.now() - zeroMs;
  const database = await startDatabase(nowMs);
  const jobs: Job[] = [];
  const bills: Bill[] = [];
  let stop: Books['stop'];
  const direct = { openai: model.openaiBaseUrl, database: database.url };
  const agents = await Promise.all(
    AGENTS.map(async (agent) => {
      const order = await startAgent(
        agent,
        (await flyball?.startSidecar(agent, direct)) ?? direct,
        ({ dueMs, outcome, lastByteMs }) =>
          jobs.push({ agent, outcome, dueMs: dueMs - zeroMs, lastByteMs: lastByteMs && lastByteMs - zeroMs }),
      );
      return { agent, order };
    }),
  );
  setInterval(() => {
    const { calls, costMicros } = model.meter.total({ account: LOOP_KEY });
    bills.push({ atMs: nowMs(), calls, costMicros });
  }, BILL_EVERY_MS);
  return {
    books: () => ({ jobs, queries: database.queries, bills, stop }),
    play: async (phase, startMs) => {
      zeroMs = startMs;
      database.setWorkers(phase.workers);
      for (const { agent, order } of agents) {
        order({
          kind: 'work',
          fromMs: startMs + phase.fromMs,
          toMs: startMs + phase.toMs,
          jobsPerS: phase.jobsPerS[agent],
        });
        if (phase === LOOP && agent === MEMES) order({ kind: 'loop', apiKey: LOOP_KEY });
      }
      if (phase !== STOPPED || flyball === undefined) return;
      const { calls, completed, cut } = model.meter.total({ account: MEMES });
      stop = { atMs: nowMs(), openStreams: calls - completed - cut };
      await flyball.stop(MEMES);
    },
  };
}

/** Resolves to a function that sends orders to the agent. */
function startAgent(
  agent: Agent,
  { openai, database }: Addresses,
  ended: (job: Omit<Job, 'agent'>) => void,
): Promise<(order: Order) => void> {
  const env = { ...process.env, OPENAI_BASE_URL: openai, OPENAI_API_KEY: agent, DATABASE_URL: database };
  const child = fork(join(import.meta.dirname, '../agents/analyst.ts'), { env });
  return new Promise((resolve, reject) => {
    child.once('exit', (code) => reject(new Error(`${agent} exited with ${code}`)));
    child.on('message', (report: AnalystReport) =>
      report === 'ready' ? resolve((order) => void child.send(order)) : ended(report),
    );
  });
}
