// Every deny class, from a real cause, with every official SDK of the optional providers at its default settings. A tap
// in front of the sidecar counts the attempts of each call. All calls run concurrently, because SDKs sleep between
// attempts.

import { spawn } from 'node:child_process';
import { json } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { DENY_CLASSES, type DenyClass } from '../../../core/denial/denial.ts';
import { startWireTap, type WireTap } from '../../sdk/wire-tap.ts';
import { DEAD_UPSTREAM, policyOf } from '../governed.ts';
import { type Ask, SDKS } from './sdks.ts';
import { post, startWorld, type World } from './world.ts';

/** Each limit applies to the agent of the same name. Each call uses a different user. */
const LIMITS = Object.entries({
  throttled: 'unit: Concurrency, max: 1, onLimit: {action: Deny}',
  deferred: 'unit: Requests, rates: [{limit: 1, window: 1h}], onLimit: {action: Deny}',
  exhausted: 'unit: Requests, budget: {limit: 1, period: Total}',
  large: 'unit: InputTokens, rates: [{limit: 5, window: 1h}]',
  forbidden: 'unit: Requests, rates: [{limit: 0, window: 1h}]',
  roomy: 'unit: TotalTokens, rates: [{limit: 1G, window: 1h}]',
}).map(([name, rest]) => `{name: ${name}, match: {agents: [${name}]}, per: [user], ${rest}}`);
const AGENTS = new Set(['throttled', 'deferred', 'exhausted', 'large', 'forbidden', 'roomy']);

/** How to trigger a denial class, and the expected status and message. */
type Cause = Partial<Pick<Ask, 'prompt' | 'headers'>> & {
  readonly agent: string;
  readonly status: number;
  readonly words: string;
};

const CAUSES: Readonly<Record<DenyClass, Cause>> = {
  THROTTLED: { agent: 'throttled', status: 429, words: 'Rate limit reached' },
  DEFERRED: { agent: 'deferred', status: 429, words: 'It fits again in' },
  EXHAUSTED: { agent: 'exhausted', status: 429, words: 'Budget used up' },
  TOO_LARGE: { agent: 'large', prompt: 'word '.repeat(9_000), status: 413, words: 'too large' },
  FORBIDDEN: { agent: 'forbidden', status: 403, words: 'not allowed' },
  INVALID: {
    agent: 'roomy',
    headers: { 'content-encoding': 'gzip' },
    status: 400,
    words: 'Correct the request',
  },
  UNAUTHENTICATED: { agent: 'unlisted', status: 401, words: 'correct the identity' },
  UPSTREAM_FAILED: { agent: 'roomy', prompt: 'please hang up', status: 502, words: 'may have executed' },
  UNAVAILABLE: { agent: 'roomy', status: 503, words: 'No policies' },
};

const RETRIED: readonly DenyClass[] = ['THROTTLED', 'UPSTREAM_FAILED', 'UNAVAILABLE'];
const NEVER_RETRIES = /^(?:Gemini|Ollama)/;
/** Timers may fire a little early. */
const EARLY_MS = 20;

/** The SDK names used in denied.py. */
const IN_PYTHON = [
  ...['Gemini on Vertex', 'Claude on Vertex', 'Azure', 'Groq', 'Mistral'],
  ...['OpenRouter', 'xAI', 'vLLM', 'OpenAI on Ollama'],
];

type Call = Required<Omit<Ask, 'stream'>> & {
  readonly name: string;
  readonly denyClass: DenyClass;
  readonly tap: WireTap;
};

type Failure = readonly [status: unknown, text: string];

/** Returns the sidecar for each class. The one for UNAVAILABLE never reaches its control plane. */
async function arrange(): Promise<(denyClass: DenyClass) => World> {
  const workload = { agents: AGENTS };
  const world = await startWorld({ policies: policyOf(LIMITS), workload });
  const control = { addresses: [DEAD_UPSTREAM.host], isEncrypted: false };
  const waiting = await startWorld({ policies: undefined, workload, settings: { control } });
  return (denyClass) => (denyClass === 'UNAVAILABLE' ? waiting : world);
}

/** Uses up the user's only call or slot. */
async function useUp({ url }: World, agent: string, user: Record<string, string>): Promise<void> {
  const messages = [{ role: 'user', content: 'please stall' }];
  const asked = { model: 'qwen3', messages, stream: agent === 'throttled' };
  const { status, body } = await post(`${url}/@${agent}/vllm/v1/chat/completions`, asked, user);
  expect(status).toBe(200);
  // Without a reader, the garbage-collected response would close its connection, and free the slot.
  const reader = body?.getReader();
  onTestFinished(() => reader?.cancel());
}

async function toCall(name: string, denyClass: DenyClass, world: World): Promise<Call> {
  const { agent, prompt = 'hi', headers, status } = CAUSES[denyClass];
  const tap = await startWireTap(world.sidecar.port);
  onTestFinished(tap.close);
  const user = { 'flyball-user': `user-${tap.port}` };
  if (status === 429) await useUp(world, agent, user);
  const env = JSON.parse(
    JSON.stringify(world.env).replaceAll(world.url, `http://127.0.0.1:${tap.port}/@${agent}`),
  );
  return { name, denyClass, tap, env, prompt, headers: { ...headers, ...user } };
}

function failInNode(call: Call, stream: boolean): Promise<Failure> | undefined {
  return SDKS.find(({ name }) => name === call.name)
    ?.said({ ...call, stream })
    .then(
      (said) => [200, said],
      (error) => [error.status ?? error.status_code, error.message],
    );
}

function failInPython(calls: readonly Call[]): Promise<Failure[]> {
  const pathOf = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
  const python = spawn(pathOf('../../../.venv/bin/python'), [pathOf('denied.py')], {
    env: { NO_GCE_CHECK: 'true' },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  python.stdin.end(JSON.stringify(calls));
  return json(python.stdout) as Promise<Failure[]>;
}

function expectObeyed(
  kind: string,
  calls: readonly Call[],
  failures: readonly (Failure | undefined)[],
): void {
  for (const [at, { name, denyClass, tap }] of calls.entries()) {
    const { words, status } = CAUSES[denyClass];
    const shown = denyClass === 'UNAVAILABLE' && name.startsWith('Claude') ? 529 : status;
    const attempts = RETRIED.includes(denyClass) && !NEVER_RETRIES.test(name) ? 3 : 1;
    const early = tap.exchanges.filter(({ sentAtMs }, attempt) => {
      const { atMs = 0, headers } = tap.exchanges[attempt - 1]?.answer ?? {};
      return sentAtMs + EARLY_MS < atMs + Number(headers?.get('retry-after-ms') ?? 0);
    });
    const seen = { error: failures[at], statuses: tap.exchanges.map(({ answer }) => answer?.status), early };
    expect.soft(seen, `${denyClass}, ${name}, ${kind}`).toEqual({
      error: [shown, expect.stringContaining(words)],
      statuses: Array(attempts).fill(shown),
      early: [],
    });
  }
}

it('each SDK surfaces every denial class, retries only retryable ones, and honours the wait', async () => {
  const worldOf = await arrange();
  const callsOf = (names: readonly string[]): Promise<Call[]> =>
    Promise.all(names.flatMap((name) => DENY_CLASSES.map((each) => toCall(name, each, worldOf(each)))));
  const inNode = async (stream: boolean): Promise<void> => {
    const calls = await callsOf(SDKS.map(({ name }) => name));
    const failures = await Promise.all(calls.map((call) => failInNode(call, stream)));
    expectObeyed(stream ? 'streamed' : 'plain', calls, failures);
  };
  const inPython = callsOf(IN_PYTHON).then(async (calls) =>
    expectObeyed('Python', calls, await failInPython(calls)),
  );
  await Promise.all([inNode(false), inNode(true), inPython]);
  expect(worldOf('THROTTLED').hosts.calls.filter(({ body }) => !body.includes('please stall'))).toEqual([]);
});
