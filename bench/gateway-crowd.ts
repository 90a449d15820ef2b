// Many callers start together under one rate, through two replicas of a gateway. Then they exhaust a budget while one
// replica is killed. Each caller has its own token and TLS connection, and never retries. Exits with 1 if a check fails.
//
// Run: make bench-gateway-crowd [CALLERS=1000]

import { mkdtempSync, rmSync } from 'node:fs';
import { request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { createSecureContext } from 'node:tls';
import { FLYBALL, type Member, startMember } from '../examples/processes/member.ts';
import { createProvider } from '../examples/provider/provider.ts';
import { startControl } from './peers/control.ts';
import { createCredentials } from './peers/gateway-credentials.ts';
import { familyBytes, LOAD_CORE } from './pinned-process.ts';
import { printCheck } from './report.ts';

const CALLERS = Number(process.argv[2] ?? 1_000);
const PER_SECOND = Math.ceil(CALLERS / 25);
const MAX_MIB = 512;
const OUTPUT_TOKENS = 8;
/** Enough for half of the callers. */
const BUDGET = (CALLERS * OUTPUT_TOKENS) / 2;

const POLICIES = `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: bench}
spec:
  limits:
  - {name: rate, unit: Requests, rates: [{limit: ${PER_SECOND}, window: 1s, burst: ${PER_SECOND}}], onLimit: {maxWait: 60s}}
  - {name: budget, match: {agents: [spender]}, unit: OutputTokens, budget: {limit: ${BUDGET}, period: Total}, onLimit: {maxWait: 15s}}
`;
const BODY = JSON.stringify({
  model: 'gpt-5-mini',
  max_completion_tokens: OUTPUT_TOKENS,
  messages: [{ role: 'user', content: 'word '.repeat(4_000) }],
});

const folder = mkdtempSync(join(tmpdir(), 'flyball-bench-'));
process.once('exit', () => rmSync(folder, { recursive: true }));
const credentials = createCredentials(folder);
const secureContext = createSecureContext({ ca: credentials.ca });
const tokens = await Promise.all(Array.from({ length: CALLERS }, (_, at) => credentials.sign(`user-${at}`)));

const arrivalsMs: number[] = [];
let killAtCall = Number.POSITIVE_INFINITY;
const killing = Promise.withResolvers<void>();
const provider = await createProvider({
  behaviour: () => {
    if (arrivalsMs.push(performance.now()) >= killAtCall) killing.resolve();
    return { thinkMs: 200 };
  },
});
const control = await startControl(LOAD_CORE, POLICIES);
const replicas = [await startReplica('a'), await startReplica('b')] as const;

const startMs = performance.now();
const crowd = await callTogether('crowd', replicas);
printCheck(
  crowd.every((outcome) => outcome === '200'),
  `${tally(crowd)} in ${((performance.now() - startMs) / 1_000).toFixed(1)} s`,
);
const peaks = replicas.map(({ pid }) => Math.ceil(familyBytes(pid, 'VmHWM') / 2 ** 20));
printCheck(Math.max(...peaks) < MAX_MIB, `peak memory of the replicas: ${peaks.join(' and ')} MiB`);

const before = provider.meter.total().outputTokens;
killAtCall = arrivalsMs.length + CALLERS / 4;
const spending = callTogether('spender', replicas);
await Promise.race([killing.promise, spending]);
await replicas[1].kill();
const outcomes = [...(await spending), ...(await callTogether('spender', [replicas[0]]))];
const spent = provider.meter.total().outputTokens - before;
printCheck(
  spent > 0 && spent <= BUDGET,
  `with a killed replica, ${spent} of ${BUDGET} tokens were spent: ${tally(outcomes)}`,
);

const busiest = Math.max(
  ...arrivalsMs.map((fromMs) => arrivalsMs.filter((ms) => ms >= fromMs && ms < fromMs + 10_000).length),
);
// Ten seconds of the rate, and its burst.
const allowed = 11 * PER_SECOND;
printCheck(
  busiest <= allowed,
  `at most ${busiest} calls reached the provider in any 10 s; the rate allows ${allowed}`,
);

await replicas[0].stop();
await Promise.all([control.stop(), provider.close()]);

function startReplica(name: string): Promise<Member> {
  const flags = {
    control: `http://${control.address}`,
    pod: name,
    state: join(folder, name),
    port: '0',
    'health-port': '0',
    listen: '127.0.0.1:0',
    upstream: `openai=${provider.openaiBaseUrl}`,
  };
  const words = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, value]);
  return startMember(FLYBALL, ['serve', ...words, ...credentials.flags], /can connect at (\S+) /);
}

/** Sends one call for each caller, without waiting for any response. */
async function callTogether(agent: string, to: readonly Member[]): Promise<string[]> {
  const calls: Promise<string>[] = [];
  for (const caller of tokens.keys()) {
    calls.push(send(caller, to, `/@${agent}/openai/v1/chat/completions`));
    // Let earlier handshakes continue, as they would in separate processes. Otherwise each waits for this process to
    // begin all the others, and can exceed the gateway's handshake timeout.
    await setImmediate();
  }
  return Promise.all(calls);
}

/** Sends a caller's request over a new connection to its replica. Resolves to the status and reason, or to a connection error. */
function send(caller: number, to: readonly Member[], path: string): Promise<string> {
  const headers = {
    'flyball-user-token': tokens[caller],
    'content-type': 'application/json',
    'x-stainless-timeout': '600',
  };
  const options = { method: 'POST', headers, secureContext, agent: false };
  return new Promise((resolve) => {
    const fail = ({ code }: NodeJS.ErrnoException): void => resolve(String(code));
    request(`${to[caller % to.length]?.said[1]}${path}`, options, (response) => {
      const outcome = [response.statusCode, response.headers['flyball-reason']].join(' ').trim();
      response.toArray().then(() => resolve(outcome), fail);
    })
      .on('error', fail)
      .end(BODY);
  });
}

function tally(all: readonly string[]): string {
  return [...Map.groupBy(all, String)].map(([outcome, { length }]) => `${length} × ${outcome}`).join(', ');
}
