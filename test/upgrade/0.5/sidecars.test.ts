// Sidecars on the state folders of version 0.5: that of a user, and that of a pod from a warm pool.

import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { describe, expect, it, onTestFinished } from 'vitest';
import { openPolicySource } from '../../../cli/always-on/open-policies.ts';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import { PoolClaim } from '../../../sidecar/identity/pool-claim.ts';
import { readStatus } from '../../send-call.ts';
import { startControlled } from '../../sidecar/control/controlled.ts';
import { type Governed, type GovernedOptions, policyOf } from '../../sidecar/governed.ts';
import { type Form, noDeletes, PLAIN, post, start } from '../../sidecar/steps/model-tools/forms.ts';
import { readingOf, startPlanProvider } from '../../sidecar/steps/subscriptions/plan-provider.ts';
import { folderOf } from '../../temporary-folder.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';
import { copyState, EXPECTED, OPENED_MS, readSample, samplePath, toToken } from './sample.ts';

const clock = useVirtualTime(OPENED_MS);

const HOUSE_MODEL = { model: 'house-model', max_tokens: 20 };
const CLAUDE_SIGN_IN = { authorization: 'Bearer sk-ant-oat01-ann' };
const CEILING_REACHED = 'PLAN_CEILING_REACHED';

/** Starts the sidecar of a run, which shares the user's state folder with other runs. */
async function startRun(
  agent: string,
  policies: GovernedOptions['policies'],
  parts: GovernedOptions['parts'] = {},
  path = copyState('user-state').state,
) {
  const provider = await startPlanProvider({});
  const governed = await start({
    policies,
    workload: { agent },
    settings: { prices: samplePath('prices.json') },
    parts: {
      upstreams: new Map(['anthropic', 'openai', 'chatgpt'].map((name) => [name, new URL(provider.url)])),
      userFolder: path,
      ...parts,
    },
  });
  return { ...governed, bodies: provider.bodies };
}

/** Makes a call, and returns the reason of its denial, or else its status. */
async function send(sidecar: Governed, form: Form, body: object = HOUSE_MODEL, headers = {}) {
  const pending = post(sidecar, form, body, { headers });
  const status = await readStatus(pending);
  return (await pending).headers.get('flyball-reason') ?? status;
}

const readView = async ({ url }: Governed) =>
  (await fetch(`${url}/v1/top`)).json() as Promise<Record<'agents' | 'limits', object[]>>;

it.each([
  [70, { haiku: CEILING_REACHED, opus: CEILING_REACHED, chatgpt: CEILING_REACHED }],
  [90, { haiku: 200, opus: CEILING_REACHED, chatgpt: 200 }],
])(
  'a plan ceiling of %i percent applies the saved readings to the first calls',
  async (percent, expected) => {
    // A reading that is over an hour old would let one call through, which renews it.
    clock.setWall(Date.parse(EXPECTED.recordedAt) + 600_000);
    onTestFinished(() => clock.setWall(OPENED_MS));
    const calls = '{name: calls, unit: Requests, rates: [{limit: 1M, window: 1s}]}';
    const run = await startRun('blogger', policyOf([calls], `  planCeilingPercent: ${percent}\n`));
    const chatgptSignIn = {
      authorization: `Bearer ${toToken({ 'https://api.openai.com/auth': { chatgpt_user_id: 'ann' } })}`,
      'chatgpt-account-id': 'sample-workspace',
    };
    expect({
      opus: await send(run, PLAIN.anthropic, { model: 'claude-opus-4-5' }, CLAUDE_SIGN_IN),
      haiku: await send(run, PLAIN.anthropic, { model: 'claude-haiku-4-5' }, CLAUDE_SIGN_IN),
      chatgpt: await send(run, { ...PLAIN.responses, path: '/chatgpt/responses' }, {}, chatgptSignIn),
    }).toEqual(expected);
  },
);

it('a continued conversation keeps its runaway note', async () => {
  const { sent, forwarded } = EXPECTED.userState.runaway;
  const run = await startRun('looper', readSample('loops.yaml'));
  const messages = [...sent, { role: 'assistant', content: 'ok' }, { role: 'user', content: 'Continue.' }];
  expect(await send(run, PLAIN.chat, { ...HOUSE_MODEL, messages })).toBe(200);
  expect(JSON.parse(run.bodies.join()).messages.slice(0, sent.length)).toEqual(forwarded);
});

it('a joined run restores the tool call that it withheld, and its result', async () => {
  const server = await startPlanProvider({});
  const joined = { url: new URL(`${server.url}/@cleaner`), upstreams: {}, isLocal: true };
  const upstreams = new Map([['openai', new URL(`${joined.url}/openai/v1`)]]);
  const run = await startRun('cleaner', noDeletes(), { joined, upstreams });
  expect(await send(run, PLAIN.chat, { ...HOUSE_MODEL, messages: EXPECTED.userState.withheld })).toBe(200);
  expect(JSON.parse(server.bodies.join()).messages.slice(1, 3)).toMatchObject([
    { role: 'assistant', tool_calls: [{ id: 'call_tidy_1', function: { name: 'delete_file' } }] },
    { role: 'tool', tool_call_id: 'call_tidy_1', content: expect.stringContaining('was not run') },
  ]);
});

describe('under the always-on policies', () => {
  function startAlwaysOn(agent: string, state?: string) {
    const policies = openPolicySource([], { alwaysOnFolder: samplePath('config/policies') });
    return startRun(agent, policies, {}, state);
  }

  it.each(['steady', 'counted'])('%s has 4 of its 10 daily calls left', async (agent) => {
    const run = await startAlwaysOn(agent);
    const results = [];
    for (let calls = 0; calls < 5; calls++) results.push(await send(run, PLAIN.chat));
    expect(results).toEqual([200, 200, 200, 200, 'REQUEST_RATE_EXCEEDED']);
  });

  it('$0.0701 of the daily budget is spent', async () => {
    expect((await readView(await startAlwaysOn('steady'))).limits).toContainEqual(
      expect.objectContaining({ limit: 'daily-budget', quota: '5.00', remaining: '4.9299' }),
    );
  });

  it('the slot of a killed run is free', async () => {
    expect(await send(await startAlwaysOn('holder'), PLAIN.chat)).toBe(200);
  });

  it('the slot of a live run of 0.5 is taken', async () => {
    const { state } = copyState('user-state');
    const database = new DatabaseSync(join(state, 'use.db'));
    database.prepare('UPDATE open_call SET seen_ms = ?').run(Math.floor(clock.wallMs()));
    database.close();
    expect(await send(await startAlwaysOn('holder', state), PLAIN.chat)).toBe('CONCURRENCY_EXCEEDED');
  });
});

it.each([
  ['uid-of-the-sample', 'reviewer'],
  ['uid-of-a-copy', 'pool'],
])('without a replica, the pod %s counts calls as %s, under the saved plan ceiling', async (uid, agent) => {
  const provider = await startPlanProvider(readingOf('5h', 0.71));
  const controlToken = folderOf({ token: toToken({ 'kubernetes.io': { pod: { uid } } }) }).pathOf('token');
  const sidecar = await startControlled([`127.0.0.1:${await findFreePort()}`], {
    settings: { state: copyState('sidecar-state').state, controlToken },
    workload: { agent: 'pool', agents: new Set(['pool']), claim: new PoolClaim() },
    parts: { upstreams: new Map([['anthropic', new URL(provider.url)]]) },
  });
  const subscribe = () => send(sidecar, PLAIN.anthropic, {}, CLAUDE_SIGN_IN);
  expect([await subscribe(), await subscribe()]).toEqual([200, CEILING_REACHED]);
  await idle();
  expect((await readView(sidecar)).agents).toMatchObject([{ agent, admitted: 1 }]);
});
