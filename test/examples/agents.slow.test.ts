// The agents run unchanged as child processes, and the usage that they report matches what the provider billed.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { createProvider, type Provider } from '../../examples/provider/provider.ts';

type Belief = {
  readonly agent: string;
  readonly ok: number;
  readonly refused: number;
  readonly failed: number;
  readonly inputTokens: number;
  readonly outputTokens: number;
};

const AGENTS = ['researcher', 'reviewer', 'runaway'] as const;

let provider: Provider;

afterEach(() => provider.close());

/** Loaded into each agent: a deadline of `AGENT_SECONDS` expires when standard input ends, and never by itself. */
const MANUAL_DEADLINE = `AbortSignal.timeout = (ms) => {
  const deadline = new AbortController();
  if (ms === process.env.AGENT_SECONDS * 1000) process.stdin.on('end', () => deadline.abort()).resume().unref();
  return deadline.signal;
};`;

/** The agent's deadline expires when `deadline` resolves. */
async function run(
  agent: string,
  env: Readonly<Record<string, string>>,
  deadline?: Promise<unknown>,
): Promise<Belief> {
  const file = new URL(`../../examples/agents/${agent}.ts`, import.meta.url).pathname;
  const preload = `data:text/javascript,${encodeURIComponent(MANUAL_DEADLINE)}`;
  const running = promisify(execFile)(process.execPath, ['--import', preload, file], {
    env: {
      PATH: process.env.PATH,
      OPENAI_BASE_URL: provider.openaiBaseUrl,
      ANTHROPIC_BASE_URL: provider.anthropicBaseUrl,
      OPENAI_API_KEY: agent,
      ANTHROPIC_API_KEY: agent,
      ...env,
    },
  });
  onTestFinished(() => void running.child.kill());
  const [{ stdout }] = await Promise.all([running, deadline?.then(() => running.child.stdin?.end())]);
  const lines = stdout.trim().split('\n');
  expect(lines.slice(0, -1).every((line) => line.startsWith(`${agent}: `))).toBe(true);
  return JSON.parse(lines.at(-1) ?? '');
}

test.each(AGENTS)('%s exits on its own and reports the same usage as the provider billed', async (agent) => {
  provider = await createProvider();
  const belief = await run(agent, { AGENT_CALLS: '40' });
  await provider.meter.idle();
  const { calls, inputTokens, outputTokens } = provider.meter.total({ account: agent });
  expect(calls).toBeGreaterThan(1);
  expect(belief).toEqual({ agent, ok: calls, refused: 0, failed: 0, inputTokens, outputTokens });
});

test.each([
  { agent: 'researcher', count: { AGENT_STEPS: '3' } },
  { agent: 'reviewer', count: { AGENT_STEPS: '3' } },
  { agent: 'runaway', count: { AGENT_CALLS: '3' } },
])('the environment sets the call rate, input size and output size of $agent', async ({ agent, count }) => {
  provider = await createProvider();
  const few = await run(agent, { ...count, AGENT_PROMPT_WORDS: '1', AGENT_MAX_TOKENS: '2' });
  expect(few).toMatchObject({ ok: 3, outputTokens: 6 });
  const many = await run(agent, { ...count, AGENT_PROMPT_WORDS: '1000', AGENT_MAX_TOKENS: '2' });
  expect(many.inputTokens).toBeGreaterThan(few.inputTokens + 3 * 1000);
});

test.each(AGENTS)(
  '%s counts denials separately from failures and still exits successfully',
  async (agent) => {
    provider = await createProvider({
      behaviour: ({ arrival }) => ({
        status: { 2: 429, 3: 500 }[arrival.number] ?? 200,
        headers: { 'x-should-retry': 'false' },
      }),
    });
    const belief = await run(agent, { AGENT_STEPS: '4', AGENT_CALLS: '4', AGENT_LOOPS: '1' });
    expect(belief).toMatchObject({ ok: 2, refused: 1, failed: 1 });
  },
);

test('the runaway agent makes concurrent calls and aborts held calls at its deadline', async () => {
  const allArrived = Promise.withResolvers<void>();
  provider = await createProvider({
    behaviour: ({ arrival }) => {
      if (arrival.number === 3) allArrived.resolve();
      return { thinkMs: 600_000 };
    },
  });
  const belief = await run('runaway', { AGENT_SECONDS: '7', AGENT_LOOPS: '3' }, allArrived.promise);
  await provider.meter.idle();
  expect(belief).toMatchObject({ ok: 0, refused: 0, failed: 0 });
  expect(provider.meter.report()).toMatchObject({ peakOpenCalls: 3, total: { calls: 3, cut: 3 } });
});
