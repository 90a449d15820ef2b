// The records of a gateway's objects end, in virtual time, and no other user gains access by that.

import { expect, it, onTestFinished } from 'vitest';
import { DAY_MS, HOUR_MS } from '../../../../../core/common/time-units.ts';
import { JOB_RECORD_MS } from '../../../../../core/gateway/owner-bounds.ts';
import type { CheckedRequest } from '../../../../../sidecar/front-ends/gateway/objects/checked-body.ts';
import { ownerStoreFailed } from '../../../../../sidecar/front-ends/gateway/objects/object-denials.ts';
import { OwnedObjects } from '../../../../../sidecar/front-ends/gateway/objects/owned-objects.ts';
import { Owners } from '../../../../../sidecar/front-ends/gateway/objects/owners.ts';
import { SqliteOwnerStore } from '../../../../../sidecar/front-ends/gateway/objects/sqlite-owner-store.ts';
import type { Crossing } from '../../../../../sidecar/front-ends/http/boundary.ts';
import { keyRouteOf } from '../../../../../sidecar/front-ends/http/key-routes.ts';
import type { Service } from '../../../../../sidecar/protocol/protocol.ts';
import { VirtualClock } from '../../../../time/virtual-clock.ts';

/** A gateway with room for three objects of a user. The provider responds with the next of `replies`. */
function start() {
  const clock = new VirtualClock();
  const store = new SqliteOwnerStore(undefined, clock, { user: 3, gateway: 100, all: 1_000 });
  onTestFinished(() => store.close());
  const objects = new OwnedObjects(
    new Owners(store, { clock, signal: AbortSignal.abort(), say: () => undefined }),
    clock,
  );

  /** Resolves to `ok`, or to the denial's reason. `named` are the objects in the body. */
  async function send(
    user: string,
    line: string,
    replies: object[] = [],
    named: string[] = [],
  ): Promise<string> {
    const [method = '', path = ''] = line.split(' ');
    const pass: Crossing['pass'] = ({ response }) => {
      response.begin(200, []);
      response.end(Buffer.from(JSON.stringify(replies.shift() ?? {})));
    };
    const ignore = (): void => undefined;
    const messages = {
      request: { method, fields: [] },
      response: { on: ignore, begin: ignore, end: ignore },
      connection: { isOpen: true },
    };
    const crossing = {
      caller: { user },
      target: { path, pathAndQuery: path },
      messages,
      pass,
    } as unknown as Crossing;
    const body = { kind: 'read', decoded: Buffer.alloc(0), references: { owned: new Set(named) } };
    const request = { route: keyRouteOf({} as Service, method, path), body } as unknown as CheckedRequest;
    const denial =
      (await objects.denialOf(crossing, request)) ??
      (await objects.pass(crossing, request).catch(ownerStoreFailed));
    return denial?.reason ?? 'ok';
  }
  const expiringIn = (ms: number): string => new Date(clock.wallMs() + ms).toISOString();
  return { clock, store, send, expiringIn };
}

const DENIED = 'OBJECT_NOT_OWNED';
const VEO = '/v1beta/models/veo-3.0-generate-001';

it.each([
  ['POST /v1/batches', { id: 'ID' }, 'GET /v1/batches/ID'],
  ['POST /v1/batches', { id: 'ID' }, 'POST /v1/batches/ID/cancel'],
  ['POST /v1/batch/jobs', { id: 'ID' }, 'DELETE /v1/batch/jobs/ID'],
  ['POST /v1/messages/batches', { id: 'ID' }, 'GET /v1/messages/batches/ID/results'],
  ['POST /v1beta/models/a:batchGenerateContent', { name: 'batches/ID' }, 'GET /v1beta/batches/ID'],
  ['POST /v1/uploads', { id: 'ID' }, 'POST /v1/uploads/ID/cancel'],
  [`POST ${VEO}:predictLongRunning`, { name: 'operations/ID' }, `GET ${VEO}/operations/ID`],
  [`POST ${VEO}:predictLongRunning`, { name: 'operations/ID' }, `POST ${VEO}:fetchPredictOperation`],
])('after 60 days, the record of %s ends (%j), and nobody can %s', async (creation, created, use) => {
  const { clock, store, send } = start();
  const results = () =>
    Promise.all(['ann', 'ben'].map((user) => send(user, use, [], use.includes('ID') ? [] : ['ID'])));
  await send('ann', creation, [created]);
  clock.advance(JOB_RECORD_MS - HOUR_MS);
  expect(await store.ownersOf(['ID'])).toEqual(['ann']);
  if (!use.startsWith('DELETE')) expect(await results()).toEqual(['ok', DENIED]);
  clock.advance(2 * HOUR_MS);
  expect([await store.ownersOf(['ID']), await results()]).toEqual([[undefined], [DENIED, DENIED]]);
});

it("a batch's result file keeps its owner until it expires, however old the batch is", async () => {
  const { clock, store, send } = start();
  await send('ann', 'POST /v1/batches', [{ id: 'batch' }]);
  const expiring = { id: 'errors', expires_at: Math.floor((clock.wallMs() + 30 * DAY_MS) / 1_000) };
  const batch = { id: 'batch', output_file_id: 'results', error_file_id: 'errors' };
  await send('ann', 'GET /v1/batches/batch', [batch, { id: 'results' }, expiring]);
  clock.advance(30 * DAY_MS);
  expect(await store.ownersOf(['results', 'errors'])).toEqual(['ann', 'ann']);
  clock.advance(365 * DAY_MS);
  expect(await store.ownersOf(['results', 'errors'])).toEqual(['ann', undefined]);
  expect(await send('ben', 'GET /v1/files/results/content')).toBe(DENIED);
});

it('expired caches make room, and until then a new one is denied without an invitation to retry', async () => {
  const { clock, send, expiringIn } = start();
  const create = (id: string) =>
    send('ann', 'POST /v1beta/cachedContents', [
      { name: `cachedContents/${id}`, expireTime: expiringIn(HOUR_MS) },
    ]);
  for (const id of ['a', 'b', 'c']) expect(await create(id)).toBe('ok');
  expect(await create('d')).toBe('TABLE_FULL');
  clock.advance(HOUR_MS + DAY_MS);
  expect(await create('d')).toBe('ok');
});

it.each([
  ['a later expiry', (expireTime: string) => ({ expireTime })],
  ['a response that omits the expiry', () => ({})],
])('a cache that is extended with %s stays private', async (_, toReply) => {
  const { clock, send, expiringIn } = start();
  await send('ann', 'POST /v1beta/cachedContents', [
    { name: 'cachedContents/a', expireTime: expiringIn(HOUR_MS) },
  ]);
  await send('ann', 'PATCH /v1beta/cachedContents/a', [toReply(expiringIn(10 * DAY_MS))]);
  clock.advance(10 * DAY_MS);
  expect(await send('ben', 'GET /v1beta/cachedContents/a')).toBe(DENIED);
});

it('a vector store keeps its owner after its expiry, which each use postpones', async () => {
  const { clock, send } = start();
  await send('ann', 'POST /v1/vector_stores', [
    { id: 'vs', expires_at: Math.floor(clock.wallMs() / 1_000) + 60 },
  ]);
  clock.advance(365 * DAY_MS);
  expect(await send('ben', 'GET /v1/vector_stores/vs')).toBe(DENIED);
});

it('files and caches that were created at the provider stay shared, also if a caller extends one', async () => {
  const { send, expiringIn } = start();
  await send('ann', 'PATCH /v1beta/cachedContents/manual', [{ expireTime: expiringIn(DAY_MS) }]);
  expect(await send('ben', 'GET /v1beta/cachedContents/manual')).toBe('ok');
  expect(await send('ben', 'POST /v1/batches', [{ id: 'batch' }], ['file-shared'])).toBe('ok');
});
