// What a person outside UTC reads when a daily budget ends after a top-up, and when a plan reaches its ceiling.

import { createServer } from 'node:http';
import { expect, it, onTestFinished } from 'vitest';
import { HOUR_MS } from '../../../../core/common/time-units.ts';
import { listen } from '../../../../lib/runtime/listen.ts';
import { middayZone } from '../../../midday-zone.ts';
import { policyOf } from '../../../sidecar/governed.ts';
import { folderOf } from '../../../temporary-folder.ts';
import { flyball, nodeCommand, startFlyball } from '../../flyball.ts';

/** Sends calls until one is denied, once its input has ended. */
const AGENT = nodeCommand(`
const ask = () => fetch(process.env.ANTHROPIC_BASE_URL + '/v1/messages', {
  method: 'POST',
  headers: { 'content-type': 'application/json', authorization: 'Bearer sk-ant-oat01-test' },
  body: JSON.stringify({ model: 'claude-sonnet-4-5', max_tokens: 1, messages: [{ role: 'user', content: 'word '.repeat(50000) }] }),
}).then((response) => response.json());
let reply = await ask();
console.log('started');
for await (const _ of process.stdin);
for (let calls = 0; calls < 9 && !reply.error; calls++) reply = await ask();
console.log(reply.error.message);`);

/** Starts a run in which each call costs $0.15, and its response has these headers. */
async function startRun(flags: readonly string[], TZ: string, headers = {}) {
  const server = createServer((request, response) =>
    request
      .resume()
      .on('end', () =>
        response
          .writeHead(200, { 'content-type': 'application/json', ...headers })
          .end('{"usage":{"input_tokens":50000,"output_tokens":1}}'),
      ),
  );
  onTestFinished(() => void server.close().closeAllConnections());
  const ANTHROPIC_BASE_URL = `http://127.0.0.1:${await listen(server, '127.0.0.1', 0)}`;
  const env = { TZ, ANTHROPIC_BASE_URL, XDG_STATE_HOME: folderOf({}).path };
  const words = ['run', ...flags, '--port', '0', '--health-port', '0', '--confirmation', 'none'];
  const run = startFlyball([...words, '--', ...AGENT], { env, keepsInput: true });
  const finish = () => {
    run.process.stdin?.end();
    return run.finished;
  };
  onTestFinished(async () => void (await finish()));
  await run.printed('started');
  return { finish, ask: async (...command: string[]) => (await flyball(command, { env })).out };
}

it('a denial shows local time, cents and top-ups beside its stable parts', async () => {
  const TZ = middayZone();
  const policy = policyOf([`{name: day, unit: USD, budget: {limit: "0.40", period: Day, timeZone: ${TZ}}}`]);
  const { ask, finish } = await startRun(['--policies', folderOf({ 'policy.yaml': policy }).path], TZ);
  await ask('budget', 'add', 'day', '0.10');
  const { out, err } = await finish();
  expect(out).toMatch(
    /\(dollars per day\): limit 0\.40, left 0\.049955, requested [\d.]+ Top-ups have raised the limit to \$0\.50\./,
  );
  const cause = 'the budget test/day ($0.50 for today, including top-ups).';
  expect(err).toMatch(/was denied for 1\d h( \d+ min)?, until 00:00\. /);
  expect(err).toContain(cause);
  expect(err).toMatch(/It needed about \$0\.\d\d, with \$0\.05 left\./);
  const [explained, usage] = await Promise.all([ask('explain'), ask('usage')]);
  expect(explained).toMatch(/^\w+ {2}\S+ 1[23]:\d\d:\d\d UTC/);
  expect(explained).toContain(cause);
  expect(explained).toContain('$0.40 per day (one bucket for all calls), left $0.05, ');
  expect(usage).toContain(' 00:00 UTC');
});

it("a plan's reset is in local time, in the denial and in the warning", async () => {
  const resetMs = (Math.floor(Date.now() / HOUR_MS) + 3) * HOUR_MS;
  const { finish } = await startRun(['--plan-ceiling', '70'], 'Asia/Kolkata', {
    'anthropic-ratelimit-unified-5h-utilization': '0.71',
    'anthropic-ratelimit-unified-5h-reset': resetMs / 1_000,
  });
  const { out, err } = await finish();
  const local = new Date(resetMs + 5.5 * HOUR_MS).toISOString().slice(0, 16).replace('T', ' ');
  for (const text of [out, /anthropic plan: .*/.exec(err)?.[0]])
    expect(text).toContain(`resets at ${local} UTC+5:30`);
});

it('a stop ends at the same local time in every message', async () => {
  const { ask, finish } = await startRun([], 'Asia/Kolkata');
  const stopped = await ask('stop', '--everything', '--for', '2h');
  const until = /until \S+ \S+ UTC\+5:30/.exec(stopped)?.[0] ?? 'no local time';
  const { err } = await finish();
  expect(/was denied \(STOPPED\).*/.exec(err)?.[0]).toContain(until);
  expect(await ask('explain')).toContain(until);
});
