// A gateway replica whose store of owners fails, before or after the provider has created an object.

import { readFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { Problem } from '../../../../lib/runtime/problem.ts';
import type { Store } from '../../../../operator/store/store.ts';
import { isSealed } from '../../../../sidecar/front-ends/gateway/objects/id-seal.ts';
import { ControlWorld } from '../../../operator/control-world.ts';
import { createMemoryStore } from '../../../operator/store/memory-store.ts';
import { policyOf } from '../../../sidecar/governed.ts';
import { until } from '../../../sidecar/until.ts';
import { testClock } from '../../../time/test-clock.ts';
import { type SharedAccount, startSharedAccount } from './shared-account.ts';

const UNAVAILABLE = { reason: 'OWNERS_UNAVAILABLE' };

const world = new ControlWorld();
let gateway: SharedAccount;
/** While set, each write of an owner or a secret fails with it. */
let failure: Problem | undefined;
const FULL = new Problem('EXHAUSTED', 'etcd is full');

beforeAll(async () => {
  const etcd = createMemoryStore(testClock(), world.keys);
  const write: Store['write'] = (conditions, changes) =>
    failure && changes.some(({ key }) => key.includes('/gateway/objects/'))
      ? Promise.reject(failure)
      : etcd.write(conditions, changes);
  const policy = policyOf(['{name: all, per: [pod], unit: Concurrency, max: 100}']);
  const { address } = await world.start(policy, { store: { ...etcd, write } });
  gateway = await startSharedAccount({ openai: 'URL/v1', anthropic: 'URL', gemini: 'URL', tools: 'URL' }, [
    '--control',
    `http://${address}`,
  ]);
});
afterEach(() => {
  failure = undefined;
  gateway.account.state.beforeReply = undefined;
});
afterAll(() => gateway.close().then(() => world.close()));

const send = (route: string, body?: object | string, headers?: Record<string, string>) =>
  gateway.send(gateway.ann, route, body, headers);

/** Makes the store fail once the provider has the next request. Returns the requests that it gets from now on. */
function failAtProvider(problem = FULL): () => string[] {
  const { state, received } = gateway.account;
  const { length } = received;
  state.beforeReply = async () => {
    failure = problem;
  };
  return () => received.slice(length).map(({ method, url }) => `${method} ${url}`);
}

it('nothing is uploaded while its owner could not be recorded', async () => {
  const { length } = gateway.account.received;
  failure = FULL;
  expect(await send('POST /openai/v1/files', {})).toMatchObject(UNAVAILABLE);
  expect(gateway.account.received).toHaveLength(length);
});

describe('if the store fails after the provider has created an object, the call fails without its id', () => {
  it.each([
    ['/openai/v1/files?api-version=1', 'DELETE /v1/files/ID?api-version=1'],
    ['/openai/v1/vector_stores', 'DELETE /v1/vector_stores/ID'],
    ['/openai/v1/videos', 'DELETE /v1/videos/ID'],
    ['/openai/v1/uploads', 'POST /v1/uploads/ID/cancel'],
    ['/openai/v1/batches', 'POST /v1/batches/ID/cancel'],
    ['/anthropic/v1/files', 'DELETE /v1/files/ID'],
    ['/anthropic/v1/messages/batches', 'POST /v1/messages/batches/ID/cancel'],
    ['/gemini/v1beta/cachedContents', 'DELETE /v1beta/cachedContents/ID'],
    ['/gemini/v1beta/models/gemini-2.5-flash:batchGenerateContent', 'POST /v1beta/batches/ID:cancel'],
    ['/gemini/v1beta/models/veo-3.0-generate-001:predictLongRunning', undefined],
  ])('at %s, and the gateway sends %s', async (path, removal) => {
    const { objects } = gateway.account;
    const before = new Set(objects);
    const sent = failAtProvider();
    const response = await send(`POST ${path}`, { model: 'gpt-5-mini' });
    const [, last] = sent();
    const id = objects.findLast((each) => !before.has(each))?.id ?? /[\w-]{48,}/.exec(last ?? '')?.[0] ?? '';
    expect(response).toMatchObject(UNAVAILABLE);
    expect(response.text).not.toContain(id);
    expect(last).toBe(removal?.replace('ID', id));
  });

  it('when an upload is completed', async () => {
    const { id } = (await send('POST /openai/v1/uploads', {})).json();
    const sent = failAtProvider(new Problem('UNAVAILABLE', 'etcd has no leader'));
    expect(await send(`POST /openai/v1/uploads/${id}/complete`, {})).toMatchObject(UNAVAILABLE);
    expect(sent()[1]).toMatch(/^DELETE \/v1\/files\/file-\w+$/);
  });

  it('at the last chunk of a resumable upload', async () => {
    const started = await send('POST /gemini/upload/v1beta/files', {}, { 'x-goog-upload-command': 'start' });
    const { pathname, search } = new URL(started.headers.get('x-goog-upload-url') ?? '');
    const sent = failAtProvider();
    const last = { 'x-goog-upload-command': 'upload, finalize', 'x-goog-upload-offset': '0' };
    expect(await send(`POST ${pathname}${search}`, 'salaries', last)).toMatchObject(UNAVAILABLE);
    expect(sent()[1]).toMatch(/^DELETE \/v1beta\/files\/file-\w+$/);
    expect(gateway.account.objects.map(({ content }) => content)).not.toContain('salaries');
  });
});

it('an object that could not be deleted is listed for nobody until its owner is recorded', async () => {
  failAtProvider();
  await send('POST /openai/v1/batches', { metadata: 'kept' });
  gateway.account.state.beforeReply = undefined;
  const { id = '' } =
    gateway.account.objects.findLast(({ content }) => content === '{"metadata":"kept"}') ?? {};
  const listOf = (token: string) => gateway.send(token, 'GET /openai/v1/batches');
  for (const token of [gateway.ann, gateway.ben]) expect((await listOf(token)).text).not.toContain(id);
  failure = undefined;
  await until(
    () => listOf(gateway.ann),
    ({ text }) => text.includes(id),
  );
  expect((await gateway.send(gateway.ben, `GET /openai/v1/batches/${id}`)).status).toBe(403);
}, 30_000);

it('a poll or a list reveals the results of a batch only once they have an owner, and keeps them', async () => {
  const { id } = (await send('POST /openai/v1/batches', {})).json();
  failure = FULL;
  for (const route of [`GET /openai/v1/batches/${id}`, 'GET /openai/v1/batches'])
    expect(await send(route)).toMatchObject(UNAVAILABLE);
  failure = undefined;
  const content = `GET /openai/v1/files/${(await send(`GET /openai/v1/batches/${id}`)).json().output_file_id}/content`;
  expect([(await send(content)).status, (await gateway.send(gateway.ben, content)).status]).toEqual([
    200, 403,
  ]);
  failure = FULL;
  expect((await send(`GET /openai/v1/batches/${id}`)).status).toBe(200);
});

it.each([
  ['too large to buffer', JSON.stringify({ id: 'file-new', padding: ' '.repeat(9 * 2 ** 20) })],
  ['not JSON', 'data: {"id":"file-new"}\n\n'],
])('the response to a creation is withheld if it is %s', async (_, text) => {
  gateway.account.state.nextReply = text;
  expect((await send('POST /openai/v1/files', {})).reason).toBe(UNAVAILABLE.reason);
});

it('without the secret, no response or MCP session gets a plain id, and other calls pass', async () => {
  const etcd = createMemoryStore(testClock(), world.keys);
  const { entries } = await etcd.read('/flyball/v1/gateway/objects/');
  const secrets = entries.filter(({ key }) => key.endsWith('/secret'));
  await etcd.write(
    [],
    secrets.map(({ key }) => ({ kind: 'delete', key })),
  );
  gateway.folder.write('state/control-secret', '');
  failure = FULL;
  await gateway.restart();
  expect(await send('POST /openai/v1/responses', { model: 'gpt-5-mini', input: 'a' })).toMatchObject(
    UNAVAILABLE,
  );
  expect(await send('POST /upstream/tools/session', {})).toMatchObject(UNAVAILABLE);
  expect((await send('POST /upstream/tools/search', {})).status).toBe(200);
}, 30_000);

it('a replica that starts while the control plane is down uploads nothing, but still seals ids', async () => {
  const respond = (more = {}) =>
    send('POST /openai/v1/responses', { model: 'gpt-5-mini', input: 'a', ...more });
  await gateway.restart();
  const { id } = (await respond()).json();
  await until(() => readFileSync(gateway.folder.pathOf('state/control-secret'), 'utf8'), Boolean);
  await world.close();
  await gateway.restart();
  const { length } = gateway.account.received;
  const [upload, continued] = await Promise.all([
    send('POST /openai/v1/files', {}),
    respond({ previous_response_id: id }),
  ]);
  expect(upload).toMatchObject({ ...UNAVAILABLE, status: 503 });
  expect(isSealed(continued.json().id)).toBe(true);
  expect(gateway.account.received.slice(length)).toMatchObject([{ url: '/v1/responses' }]);
}, 30_000);
