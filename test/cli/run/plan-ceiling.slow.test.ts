// `flyball run --plan-ceiling`, as a person runs it.

import { expect, it } from 'vitest';
import { readingOf, startPlanProvider, TOKEN } from '../../sidecar/steps/subscriptions/plan-provider.ts';
import { folderOf } from '../../temporary-folder.ts';
import { flyball } from '../flyball.ts';

const AGENT = `
for (const _ of [1, 2]) {
  const response = await fetch(process.env.ANTHROPIC_BASE_URL + '/v1/messages', {
    method: 'POST',
    headers: { 'content-type': 'application/json', authorization: 'Bearer ' + process.env.ANTHROPIC_AUTH_TOKEN },
    body: JSON.stringify({ model: 'claude-haiku-4-5', max_tokens: 9, messages: [{ role: 'user', content: 'hi' }] }),
  });
  console.log(response.status, await response.text());
}`;

async function start(headers: Record<string, string>, token = TOKEN) {
  const provider = await startPlanProvider(headers);
  const env = {
    XDG_STATE_HOME: folderOf({}).path,
    ANTHROPIC_BASE_URL: provider.url,
    ANTHROPIC_AUTH_TOKEN: token,
  };
  const command = ['--', process.execPath, '--input-type=module', '-e', AGENT];
  const run = (...flags: string[]) =>
    flyball(['run', '--port', '0', '--health-port', '0', '--capture', 'off', ...flags, ...command], { env });
  return { provider, env, run };
}

it("a run obeys another run's reading before its first call, and explain gives the cause", async () => {
  const { provider, env, run } = await start(readingOf('5h', 0.72));
  await run();
  const { out, code } = await run('--plan-ceiling', '70%', '--require-governed');
  expect([code, provider.bodies.length]).toEqual([0, 2]);
  expect(out).toMatch(/^429 .*5-hour.*72 %.*--plan-ceiling/);
  expect((await flyball(['explain'], { env })).out).toMatch(/5-hour.*72\s%.*70\s%.*policy\scommand-line/s);
  // The provider resets the window early.
  provider.headers = readingOf('5h', 0.01);
  await run();
  expect((await run('--plan-ceiling', '70')).out).toMatch(/^200 .*\n200 /);
});

it('--hold-keys shares the readings of an account between runs, and keeps accounts apart', async () => {
  const { env, run } = await start(readingOf('5h', 0.72));
  await run();
  expect((await run('--hold-keys', '--plan-ceiling', '70')).out).toMatch(/^429 /);
  env.ANTHROPIC_AUTH_TOKEN += '-2';
  expect((await run('--hold-keys', '--plan-ceiling', '70')).out).toMatch(/^200 .*\n429 /);
});

it('--require-governed fails if calls under a ceiling have no reading', async () => {
  const { run } = await start({});
  const { err, code } = await run('--plan-ceiling', '70', '--require-governed');
  expect(code).toBe(1);
  expect(err).toMatch(/no plan reading.*usage summary.*--require-governed: 2 calls/s);
});

it.each([
  ['a subscription', TOKEN, readingOf('5h', 0.1), 1],
  ['workload identity, whose tokens look the same', TOKEN, {}, 0],
  ['an API key', 'sk-ant-api03-key', {}, 0],
])(
  '--budget names --plan-ceiling only on a subscription, and only once: %s',
  async (_, token, headers, times) => {
    const { run } = await start(headers, token);
    expect((await run('--budget', '2')).err.split('--plan-ceiling').length - 1).toBe(times);
  },
);

it.each(['0', '0.7', '101', 'most'])('--plan-ceiling %s is rejected', async (value) => {
  const { err, code } = await flyball(['run', '--plan-ceiling', value, '--', 'true']);
  expect([code, err]).toEqual([2, expect.stringContaining('1 to 100')]);
});
