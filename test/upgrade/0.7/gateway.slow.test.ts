// The records of two gateways of version 0.7, one without and one with a control plane. The same callers used both.

import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import { startServe } from '../../cli/flyball.ts';
import { sendCall } from '../../send-call.ts';
import { folderOf, temporaryFolder } from '../../temporary-folder.ts';
import { startControl } from './control.ts';
import {
  copyState,
  EXPECTED,
  type GatewayData,
  HOUSE_CHAT,
  moveState,
  onSampleDate,
  type Place,
  readJsonLines,
  readOutput,
  readSample,
  samplePath,
  splitState,
  startProvider,
} from './sample.ts';

const CHAT_PATH = '/openai/v1/chat/completions';
const OWN_POLICIES = ['--policies', samplePath('office.yaml')];

type Gateway = Awaited<ReturnType<typeof startGateway>>;

async function startGateway(tokensOf: 'gateway' | 'etcd', { flags, env }: Place, more: readonly string[]) {
  const provider = await startProvider();
  const keyFile = folderOf({ key: 'sk-of-the-gateway' }).pathOf('key');
  const keys = ['openai', 'gemini', 'tools'].map((name) => `${name}=${keyFile}`);
  const server = await startServe(
    [
      ...[...flags, ...more, ...provider.flags, '--prices', samplePath('prices.json'), '--page-port', 'off'],
      ...['--listen', '127.0.0.1:0', '--plain-http', '--token-keys', samplePath('tokens/keys.pem')],
      ...['--user-keys', samplePath('tokens/idp.pem'), '--user-issuer', 'https://idp.example'],
    ],
    { ...onSampleDate(), ...env, ...provider.env, FLYBALL_PROVIDER_KEYS: keys.join() },
  );
  onTestFinished(() => server.stop('SIGKILL'));
  const [, url] = /can connect at (http:[/\d.:]+\d)/.exec(await server.said('TOKEN COMMAND')) ?? [];
  const tokens = JSON.parse(readSample(`tokens/${tokensOf}.json`)) as Record<string, string>;

  /** Sends a GET, or a POST if there is a body. `forwarded` has what the provider got. */
  async function send(caller: string | undefined, path: string, body?: object | string, more = {}) {
    const headers = { ...(caller && { authorization: `Bearer ${tokens[caller]}` }), ...more };
    provider.received.length = 0;
    const response = await (body ? sendCall(url + path, body, headers) : fetch(url + path, { headers }));
    await response.arrayBuffer();
    const forwarded = provider.received.map(
      (each) => `${each.url} ${JSON.stringify(each.headers)} ${each.body}`,
    );
    return {
      outcome: response.headers.get('flyball-reason') ?? response.status,
      forwarded: forwarded.join(),
    };
  }

  /** Returns the outcome of one model call by each caller. */
  async function chatAs(callers: readonly string[], prefix = '') {
    const outcomes = [];
    for (const caller of callers) outcomes.push((await send(caller, prefix + CHAT_PATH, HOUSE_CHAT)).outcome);
    return outcomes;
  }
  return { server, send, chatAs };
}

async function expectReports(place: Place, { tokens, usage }: GatewayData, namespace = ''): Promise<void> {
  expect(await readJsonLines(`tokens${namespace}`, place)).toMatchObject(tokens);
  const report = await readOutput('usage --period 2027 --by user,claim:jti --json', place);
  expect(JSON.parse(report)).toMatchObject(usage);
}

async function expectRestrictions({ chatAs }: Gateway): Promise<void> {
  expect(await chatAs(['carl', 'dora', 'dora-idp'])).toEqual(Array(3).fill('IDENTITY_INVALID'));
  for (const agent of ['invoices', 'helper'])
    expect(await chatAs(['erin'], `/@${agent}`), agent).toEqual(['IDENTITY_INVALID']);
}

async function expectCallers(gateway: Gateway): Promise<void> {
  const { chatAs } = gateway;
  await expectRestrictions(gateway);
  expect(await chatAs(['ann'], '/@invoices')).toEqual([200]);
  expect(await chatAs(['helper-idp'], '/@helper')).toEqual([200]);
  expect(await chatAs(['dora-later'])).toEqual([200]);
  for (const [caller, left] of Object.entries({ bob: 8, gina: 3 }))
    expect(await chatAs(Array(left + 1).fill(caller)), caller).toEqual([
      ...Array(left).fill(200),
      'BUDGET_EXHAUSTED',
    ]);
  // The first token of erin still names the cap that was removed.
  expect(await chatAs(Array(12).fill('erin'))).toEqual(Array(12).fill(200));
}

async function expectObjects({ send }: Gateway, { sealed }: GatewayData): Promise<void> {
  const usersOf = async (request: (caller: string) => ReturnType<typeof send>, id: string) => {
    const users = [];
    for (const user of ['ann', 'erin']) if ((await request(user)).forwarded.includes(id)) users.push(user);
    return users.join();
  };
  const readersOf = (path: string, id: string, given = id) =>
    usersOf((user) => send(user, `/openai/v1/${path}/${given}`), id);
  const files = ['ann', 'expiring', 'results', 'erin', 'borrowing', 'deleted'];
  const readers = [];
  for (const name of files) readers.push(await readersOf('files', `file-${name}`));
  expect(readers).toEqual(['ann', 'ann', 'ann', 'erin', 'erin', 'ann,erin']);
  expect(await readersOf('batches', 'batch_ann')).toBe('ann');
  const batch = {
    input_file_id: 'file-borrowing',
    endpoint: '/v1/chat/completions',
    completion_window: '24h',
  };
  expect(await send('erin', '/openai/v1/batches', batch)).toEqual({
    outcome: 'OBJECT_NOT_OWNED',
    forwarded: '',
  });

  const response = 'resp_00112233445566778899aabbccddeeff0011223344556677';
  expect(await readersOf('responses', response, sealed.response)).toBe('ann');
  expect(await readersOf('conversations', 'conv_MadeUpConversation0001', sealed.conversation)).toBe('ann');
  const ping = (user: string) =>
    send(
      user,
      '/upstream/tools/mcp',
      { jsonrpc: '2.0', id: 1, method: 'ping' },
      { 'mcp-session-id': sealed.session },
    );
  expect(await usersOf(ping, 'session-of-ann')).toBe('ann');
  const chunk = { 'x-goog-upload-command': 'upload', 'x-goog-upload-offset': '0' };
  expect((await send(undefined, sealed.upload, 'chunk', chunk)).forwarded).toContain(
    'upload_id=upload-of-ann',
  );
}

describe('without a control plane', () => {
  async function expectAll(place: Place): Promise<Gateway> {
    const gateway = await startGateway('gateway', place, OWN_POLICIES);
    await expectReports(place, EXPECTED.gateway);
    expect(await readJsonLines('budget history', place)).toMatchObject([{ act: { units: 10_000 } }]);
    await expectCallers(gateway);
    await expectObjects(gateway, EXPECTED.gateway);
    const messages = [...HOUSE_CHAT.messages, EXPECTED.gateway.withheld, ...HOUSE_CHAT.messages];
    expect((await gateway.send('ann', CHAT_PATH, { ...HOUSE_CHAT, messages })).forwarded).toContain(
      'call_sample_1',
    );
    return gateway;
  }

  it('the reports are unchanged before any gateway has started', async () => {
    await expectReports({ flags: [], env: copyState('gateway-state').env }, EXPECTED.gateway);
  });

  it.each(['the default folder', '--state'])(
    "every record holds in the user's folder, as %s",
    async (how) => {
      const { state, env } = copyState('gateway-state');
      await expectAll({ flags: how === '--state' ? [how, state] : [], env });
    },
  );

  /** This sample has no stops, so they are those of version 0.6, in the same format. */
  function splitWithStops(): Place {
    const copy = copyState('gateway-state');
    cpSync(samplePath('../7c1023e6/gateway-state/stops.jsonl'), join(copy.state, 'stops.jsonl'));
    return splitState(copy);
  }

  function copyAsHome({ flags }: Place): string {
    const home = temporaryFolder();
    cpSync(String(flags[1]), join(home, 'flyball'), { recursive: true });
    return home;
  }

  const push = async ({ send }: Gateway) => (await send('erin', '/upstream/tools/git_push', {})).outcome;

  it("every record holds if --state differs from the user's folder", async () => {
    expect(await push(await expectAll(splitWithStops()))).toBe('STOPPED');
  });

  it('after one start, every record moves with the --state folder', async () => {
    const place = splitWithStops();
    await (await startGateway('gateway', place, OWN_POLICIES)).server.stop();
    expect(await push(await expectAll(moveState(place)))).toBe('STOPPED');
  });

  it('a stop moves with a --state folder that no process was using, and so does its resume', async () => {
    const place = splitWithStops();
    await (await startGateway('gateway', place, OWN_POLICIES)).server.stop();
    const user = { ...place, flags: [] };
    const listMoved = () => readOutput('stops', { flags: [], env: { XDG_STATE_HOME: copyAsHome(place) } });
    await readOutput('stop --agent late-one', user);
    expect(await listMoved()).toContain('late-one');
    await readOutput('resume --agent late-one', user);
    expect(await listMoved()).not.toContain('late-one');
  });

  it('a --state folder that disappears accepts no caller until that loss is accepted', async () => {
    const place = splitWithStops();
    await (await startGateway('gateway', place, OWN_POLICIES)).server.stop();
    rmSync(String(place.flags[1]), { recursive: true });
    const second = await startGateway('gateway', place, OWN_POLICIES);
    expect(await second.chatAs(['ann'])).toEqual(['POLICIES_MISSING']);
    const bare = await readOutput('accept-loss', { ...place, flags: [] });
    expect(bare).toMatch(/^No lost files .*\n.*gateway-keys.db is missing; .* accept-loss --state /);
    expect(await readOutput('accept-loss', place)).toContain('gateway-keys.db is missing');
    await expect.poll(() => second.chatAs(['ann'])).toEqual([200]);
  });

  it('a --state folder that has moved without its keys accepts no caller until that loss is accepted', async () => {
    const moved = moveState(splitWithStops());
    const first = await startGateway('gateway', moved, OWN_POLICIES);
    expect(await first.chatAs(['carl', 'ann'])).toEqual(['POLICIES_MISSING', 'POLICIES_MISSING']);
    await first.server.said('flyball accept-loss');
    await readOutput('accept-loss', moved);
    await expect.poll(() => first.chatAs(['ann'])).toEqual([200]);
  });
});

describe('with a control plane', () => {
  it.each(['etcd', 'backup'] as const)('every record holds, from the %s', async (source) => {
    const { place, joinFlags } = await startControl(source);
    await expectReports(place, EXPECTED.etcd, ' --namespace team');
    const gateway = await startGateway('etcd', { flags: [], env: {} }, joinFlags);
    await expectCallers(gateway);
    await expectObjects(gateway, EXPECTED.etcd);
  });

  it('a gateway that reaches no replica keeps the revocations and the reserved names', async () => {
    const place = { flags: ['--state', copyState('replica-state').state], env: {} };
    const control = ['--control', `http://127.0.0.1:${await findFreePort()}`];
    await expectRestrictions(
      await startGateway('etcd', place, [...control, '--namespace', 'team', '--pod', 'gateway']),
    );
  });
});
