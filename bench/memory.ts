// Does a sidecar stay within its memory limit, whatever bodies it gets?
//
// Each row is a fresh `flyball serve` in the given cgroup, whose memory limit should be 512 MiB. Linux only.
// Run: make build && node bench/memory.ts CGROUP_FOLDER [ROW]

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';

const [cgroup, only = ''] = process.argv.slice(2);
if (cgroup === undefined)
  throw new Error('give the folder of a cgroup with a memory limit, which you may write');

const LIMITS = { limits: [{ name: 'day', unit: 'USD', budget: { limit: '10000000', period: 'Day' } }] };
const ALL_RULES = {
  ...LIMITS,
  restrictedTools: ['delete_*'],
  hideRestrictedTools: true,
  restrictedActions: ['DeleteFiles', 'ForcePush'],
  anomaly: { action: 'Alert' },
};

const toEvent = (delta: object) => `data: ${JSON.stringify({ choices: [{ index: 0, delta }] })}\n\n`;
const toCall = (name: string | undefined, text: string) => ({
  tool_calls: [{ index: 0, id: name, type: 'function', function: { name, arguments: text } }],
});
const whole = Buffer.from(
  JSON.stringify({ choices: [{ index: 0, message: toCall('read_file', `"${'a'.repeat(30e6)}"`) }] }),
);
const STREAM = { 'content-type': 'text/event-stream' };
const piece = 'a'.repeat(1_000);

/** Responses of 30 MB. A request selects one with the `answer` header. */
const ANSWERS: Record<string, [Record<string, string>, Buffer]> = {
  whole: [{ 'content-type': 'application/json' }, whole],
  compressed: [{ 'content-type': 'application/json', 'content-encoding': 'gzip' }, gzipSync(whole)],
  'streamed text': [STREAM, Buffer.from(toEvent({ content: piece }).repeat(28_500))],
  'streamed call': [
    STREAM,
    Buffer.from(toEvent(toCall('read_file', '')) + toEvent(toCall(undefined, piece)).repeat(27_000)),
  ],
};

/** A mock provider. By default it responds with the start of a stream, and leaves the stream open. */
const provider = createServer((incoming, response) => {
  incoming.resume().on('end', () => {
    const [headers, body] = ANSWERS[String(incoming.headers.answer)] ?? [STREAM];
    response.writeHead(200, headers);
    if (body === undefined) response.write(toEvent({ content: 'a' }));
    else response.end(body);
  });
}).listen(0, '127.0.0.1');
await once(provider, 'listening');

/** The request offers a restricted tool, so that tool rules make the sidecar rewrite it. */
function chatOf(bytes: number): Buffer {
  const content = Array.from({ length: bytes / 10 }, (_, at) => (at * 7_919) % 100_003)
    .join(' word')
    .padEnd(bytes)
    .slice(0, bytes);
  const tools = ['read_file', 'delete_file'].map((name) => ({ type: 'function', function: { name } }));
  return Buffer.from(
    JSON.stringify({ model: 'gpt-4o', stream: true, tools, messages: [{ role: 'user', content }] }),
  );
}

/**
 * Resolves to the response's status and denial reason. Waits for the complete body only if the request selects one of
 * `ANSWERS`.
 */
function post(url: string, body: Buffer, headers: Record<string, string> = {}): Promise<string> {
  return new Promise((resolve) => {
    request(url, { method: 'POST', agent: false, headers }, (response) => {
      const outcome = `${response.statusCode} ${response.headers['flyball-reason'] ?? ''}`.trim();
      response.resume().on('error', ({ message }) => resolve(message));
      if (headers.answer === undefined) resolve(outcome);
      else response.on('end', () => resolve(outcome));
    })
      .on('error', ({ message }) => resolve(message))
      .end(body);
  });
}

type Load = (urlOf: (agent: number) => string) => Promise<string[]>;

const inTurn =
  (calls: number, body: Buffer): Load =>
  async (urlOf) => {
    const answers: string[] = [];
    while (answers.length < calls) answers.push(await post(urlOf(0), body));
    return answers;
  };
const atOnce =
  (calls: number, body: Buffer, headers?: Record<string, string>): Load =>
  (urlOf) =>
    Promise.all(Array.from({ length: calls }, (_, agent) => post(urlOf(agent), body, headers)));

const together =
  (...loads: Load[]): Load =>
  async (urlOf) =>
    (await Promise.all(loads.map((load) => load(urlOf)))).flat();

async function measure(spec: object, load: Load): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-bench-'));
  const policy = {
    apiVersion: 'flyball.dev/v1alpha1',
    kind: 'RateLimitPolicy',
    metadata: { name: 'p' },
    spec,
  };
  writeFileSync(join(folder, 'policy.json'), JSON.stringify(policy));
  const upstream = `openai=http://127.0.0.1:${(provider.address() as AddressInfo).port}/v1`;
  const serve = `bin/flyball serve --port 0 --health-port 0 --confirmation none --upstream ${upstream}`;
  const script = `echo $$ > "$0/cgroup.procs" && exec ${serve} --policies "$HOME/policy.json" 2>&1`;
  const sidecar = spawn('sh', ['-c', script, String(cgroup)], {
    env: { PATH: process.env.PATH, HOME: folder },
  });
  try {
    let output = '';
    const origin = await new Promise<string>((resolve, reject) => {
      sidecar
        .once('close', () => reject(new Error(output)))
        .stdout.on('data', (data) => {
          output += data;
          const [, found] = /listening on (http:\S+?),/.exec(output) ?? [];
          if (found !== undefined) resolve(found);
        });
    });
    const answers = await load((agent) => `${origin}/@a${agent}/openai/v1/chat/completions`);
    const counts = [...Map.groupBy(answers, String)].map(([answer, all]) => `${all.length} x ${answer}`);
    const status = sidecar.signalCode ?? readFileSync(`/proc/${sidecar.pid}/status`, 'utf8');
    const peakKib = /VmHWM:\s+(\d+)/.exec(status)?.[1];
    return `${peakKib === undefined ? 'KILLED' : `${Math.round(Number(peakKib) / 1_024)} MiB`}; ${counts.join(', ')}`;
  } finally {
    sidecar.kill('SIGKILL');
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  }
}

const [medium, large] = [chatOf(5e6), chatOf(30e6)];
const ROWS: Record<string, () => Promise<string>> = {
  'at rest': () => measure(ALL_RULES, inTurn(1, chatOf(1_000))),
  '100 streams of 5 MB, limits': () => measure(LIMITS, inTurn(100, medium)),
  '100 streams of 5 MB, all rules': () => measure(ALL_RULES, inTurn(100, medium)),
  '500 streams of 0.8 MB, all rules': () => measure(ALL_RULES, inTurn(500, chatOf(8e5))),
  '50 x 30 MB at once, limits': () => measure(LIMITS, atOnce(50, large)),
  '50 x 30 MB at once, all rules': () => measure(ALL_RULES, atOnce(50, large)),
  '50 x 30 MB at once, all rules, timeout of 4 s': () =>
    measure(ALL_RULES, atOnce(50, large, { 'x-stainless-timeout': '4' })),
  '50 x 30 MB at once, all rules, chunked': () =>
    measure(ALL_RULES, atOnce(50, large, { 'transfer-encoding': 'chunked' })),
  '50 x 30 MB at once, all rules, gzip': () =>
    measure(ALL_RULES, atOnce(50, gzipSync(large, { level: 1 }), { 'content-encoding': 'gzip' })),
};
for (const answer of Object.keys(ANSWERS)) {
  const calls = answer.startsWith('streamed') ? 20 : 50;
  ROWS[`${calls} answers of 30 MB at once, ${answer}`] = () =>
    measure(ALL_RULES, atOnce(calls, chatOf(1_000), { answer }));
}
ROWS['120 compressed responses of 30 MB at once'] = () =>
  measure(ALL_RULES, atOnce(120, chatOf(1_000), { answer: 'compressed' }));
ROWS['50 compressed responses beside 50 requests, each of 30 MB'] = () =>
  measure(ALL_RULES, together(atOnce(50, chatOf(1_000), { answer: 'compressed' }), atOnce(50, large)));
for (const [name, row] of Object.entries(ROWS))
  if (name.includes(only)) console.log(`${name}: ${await row()}`);
provider.close().closeAllConnections();
