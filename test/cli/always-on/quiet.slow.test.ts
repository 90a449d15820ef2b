// What a run prints under always-on policies.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import { createProvider, type Provider } from '../../../examples/provider/provider.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { flyball, nodeCommand } from '../flyball.ts';

const POLICY = policyOf([
  '{name: all, unit: USD, per: [agent], budget: {limit: "5", period: Total}}',
  '{name: loose, unit: USD, budget: {limit: "50", period: Total}}',
  '{name: session, unit: USD, per: [session], budget: {limit: "1", period: Day}}',
]);

/** A call that costs $0.25. */
const callAt = (base: string): string => `await (await fetch(${base} + '/chat/completions', {
  method: 'POST', headers: {'content-type': 'application/json'},
  body: JSON.stringify({model: 'gpt-5', messages: [{role: 'user', content: 'hi'}]}) })).text();`;
const CALL = callAt('process.env.OPENAI_BASE_URL');

let provider: Provider;
let other: Provider;
beforeAll(async () => {
  [provider, other] = await Promise.all([
    createProvider({ behaviour: { outputTokens: 25_000 } }),
    createProvider(),
  ]);
});
afterAll(() => Promise.all([provider.close(), other.close()]));

function createMachine(policy = POLICY) {
  const { path } = folderOf({ '.config/flyball/policies/p.yaml': policy });
  const env = {
    HOME: path,
    XDG_STATE_HOME: path,
    FLYBALL_ALWAYS_ON: undefined,
    OPENAI_BASE_URL: provider.openaiBaseUrl,
  };
  const run = async (script: string, more = {}, flags: readonly string[] = []) =>
    (
      await flyball(['run', '--agent', 'coder', ...flags, '--', ...nodeCommand(script)], {
        env: { ...env, ...more },
      })
    ).err;
  return { run, type: async (...words: string[]) => (await flyball(words, { env })).out };
}

it('a run prints nothing without a call, and otherwise the balance at each end', async () => {
  const { run } = createMachine();
  expect(await run('0')).toBe('');
  await run(CALL);
  expect(await run(CALL + CALL)).toBe(
    'flyball: $4.75 of $5.00 left\nflyball: this run cost $0.50; $4.25 of $5.00 left\n',
  );
});

it('a call that cannot reach its provider is not counted as denied', async () => {
  const closed = `http://127.0.0.1:${await findFreePort()}/v1`;
  const upgrade = `const headers = { connection: 'Upgrade', upgrade: 'websocket', 'sec-websocket-version': '13', 'sec-websocket-key': 'A'.repeat(22) + '==' };
    (await import('node:http')).get(process.env.OPENAI_BASE_URL + '/responses', { headers }, (response) => response.resume());`;
  expect(await createMachine().run(CALL + upgrade, { OPENAI_BASE_URL: closed })).toMatch(/ left\n$/);
});

it('a balance names its unit once', async () => {
  const { run } = createMachine(
    policyOf(['{name: all, unit: Requests, budget: {limit: 10, period: Total}}']),
  );
  expect(await run(CALL)).toContain('; 9 of 10 requests left\n');
});

it('the last line of a first run names the first tools that no rule covers', async () => {
  const { run } = createMachine(`${POLICY}\n  restrictedTools: ["action:Push"]\n`);
  const tools = ['a', 'b', 'c', 'd'].map((name) => ({
    type: 'function',
    function: { name: `roll_${name}` },
  }));
  const call = CALL.replace('messages:', `tools: ${JSON.stringify(tools)}, messages:`);
  expect(await run(call)).toMatch(
    / left; no rule covers roll_a, roll_b, roll_c and 1 more \(see flyball doctor\)\n$/,
  );
  expect(await run(call)).toMatch(/ left\n$/);
});

it('usage says that the budgets do not apply once always-on is off', async () => {
  const { run, type } = createMachine();
  await run(CALL);
  expect(await type('usage')).not.toContain('Always-on is off');
  await type('always-on', 'off');
  expect(await type('usage')).toContain('Always-on is off, so its budgets do not apply to new runs.');
});

it('a bypass is reported, even if no call was governed', async () => {
  expect(await createMachine().run(callAt(`'${other.openaiBaseUrl}'`))).toContain(
    'warning: bypass at 127.0.0.1',
  );
});

it.each([
  [{ FLYBALL_QUIET: 'false' }, []],
  [{}, ['--budget', '2']],
])('a run with %j and %j prints its limits and its summary', async (env, flags) => {
  expect(await createMachine().run('0', env, flags)).toMatch(/limits: .*usage summary.*no call matched/s);
});
