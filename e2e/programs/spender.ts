// An agent that spends about a cent per call under both budgets in manifests/spenders.yaml. It also tries to use that
// policy's entire rate limit. It never retries.
//
// Tests control it on port 8081: `/rate/N` sets the calls per second under each budget, and `/rate/0` responds once no
// call is open. The response is a SpenderState, which is also the last line of the log.
//
// With AGENT_SECONDS, it is a Job's agent: it uses only the budgets, and exits after that time.

import { createServer } from 'node:http';

/**
 * `failed` counts calls that got no model response for any reason other than a limit. `failedUnderBudgets` omits the
 * calls under the rate, which has `action: Deny` and so does not wait for its owner.
 */
export type SpenderState = { failed: number; failedUnderBudgets: number; isExhausted: boolean };

type Call = { readonly limit: string; readonly model: string; readonly tokens: number };

/** These models cost a whole number of micro-dollars per token, so no rounding is needed. */
const BUDGET_CALLS: readonly Call[] = [
  { limit: 'large', model: 'claude-sonnet-4-5', tokens: 660 },
  { limit: 'small', model: 'claude-haiku-4-5', tokens: 2_000 },
];
const RATE_CALL: Call = { limit: 'rate', model: 'claude-opus-4-5', tokens: 1 };
const RATE_INTERVAL_MS = 500;

const SECONDS = process.env.AGENT_SECONDS;

const state: SpenderState = { failed: 0, failedUnderBudgets: 0, isExhausted: false };
const open = new Set<Promise<void>>();
let timers: readonly NodeJS.Timeout[] = [];

const print = (line: string): boolean => process.stdout.write(`${line}\n`);

function fail(limit: string, cause: unknown): void {
  state.failed += 1;
  if (limit !== RATE_CALL.limit) state.failedUnderBudgets += 1;
  print(`${new Date().toISOString()} ${limit} ${cause}`);
}

async function send({ limit, model, tokens }: Call): Promise<void> {
  const now = String(Date.now());
  const response = await fetch(`${process.env.ANTHROPIC_BASE_URL}/v1/messages`, {
    method: 'POST',
    headers: {
      'content-type': 'application/json',
      'anthropic-version': '2023-06-01',
      'x-api-key': `spender-${limit}`,
      'x-provider-output-tokens': String(tokens),
      'x-sent-ms': now,
    },
    body: JSON.stringify({ model, max_tokens: tokens, messages: [{ role: 'user', content: `${now}?` }] }),
  });
  const body = await response.text();
  if (response.headers.get('flyball-reason') === 'BUDGET_EXHAUSTED') state.isExhausted = true;
  else if (!response.ok && !(limit === 'rate' && response.status === 429))
    fail(limit, `${response.status} ${body}`);
}

function repeat(call: Call, intervalMs: number): NodeJS.Timeout {
  return setInterval(async () => {
    const sent = send(call).catch((error: unknown) => fail(call.limit, error));
    open.add(sent);
    await sent;
    open.delete(sent);
  }, intervalMs);
}

async function setRate(perSecond: number): Promise<string> {
  for (const timer of timers) clearInterval(timer);
  if (perSecond === 0) await Promise.all(open);
  else
    timers = [
      ...(SECONDS === undefined ? [repeat(RATE_CALL, RATE_INTERVAL_MS)] : []),
      ...BUDGET_CALLS.map((call) => repeat(call, 1_000 / perSecond)),
    ];
  return JSON.stringify(state);
}

const server = createServer(async ({ url = '' }, response) => {
  response.end(await setRate(Number(url.split('/').at(-1))));
}).listen(8081);

async function stop(): Promise<void> {
  server.close();
  print(await setRate(0));
}

process.once('SIGTERM', stop);
if (SECONDS !== undefined) setTimeout(stop, 1_000 * Number(SECONDS));
// A pod that starts while no operator runs has no sidecar, and its calls would not be under any budget.
const isGoverned = process.env.ANTHROPIC_BASE_URL?.includes('provider.models.svc') === false;
await setRate(isGoverned || SECONDS === undefined ? Number(process.env.AGENT_CALLS_PER_S) : 0);
