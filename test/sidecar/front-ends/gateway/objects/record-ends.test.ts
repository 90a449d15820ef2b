// The records of a gateway's objects end, in virtual time, and no other user gains access by that.

import { setImmediate } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { DAY_MS, HOUR_MS } from '../../../../../core/common/time-units.ts';
import { JOB_RECORD_MS } from '../../../../../core/gateway/owner-bounds.ts';
import { Problem } from '../../../../../lib/runtime/problem.ts';
import type { CheckedRequest } from '../../../../../sidecar/front-ends/gateway/objects/checked-body.ts';
import { ownerStoreFailed } from '../../../../../sidecar/front-ends/gateway/objects/object-denials.ts';
import { OwnedObjects } from '../../../../../sidecar/front-ends/gateway/objects/owned-objects.ts';
import type { OwnerStore } from '../../../../../sidecar/front-ends/gateway/objects/owner-store.ts';
import { Owners } from '../../../../../sidecar/front-ends/gateway/objects/owners.ts';
import { SqliteOwnerStore } from '../../../../../sidecar/front-ends/gateway/objects/sqlite-owner-store.ts';
import type { Crossing } from '../../../../../sidecar/front-ends/http/boundary.ts';
import { keyRouteOf } from '../../../../../sidecar/front-ends/http/key-routes.ts';
import type { Service } from '../../../../../sidecar/protocol/protocol.ts';
import { VirtualClock } from '../../../../time/virtual-clock.ts';

/** A body, an error status, or a response that breaks off. A function is called when the request arrives. */
type Reply = object | number | 'broken' | (() => Promise<Reply>);

async function respond(response: Crossing['messages']['response'], reply: Reply): Promise<void> {
  if (typeof reply === 'function') return respond(response, await reply());
  if (reply === 'broken') return response.destroy();
  response.begin(typeof reply === 'number' ? reply : 200, []);
  response.end(Buffer.from(JSON.stringify(typeof reply === 'number' ? {} : reply)));
}

/** A gateway with room for three objects of a user. The provider responds with the next of `replies`. */
function start() {
  const clock = new VirtualClock();
  const store = new SqliteOwnerStore(undefined, clock, { user: 3, gateway: 100, all: 1_000 });
  const stopped = new AbortController();
  onTestFinished(() => {
    stopped.abort();
    store.close();
  });
  const outage = { isOn: false };
  const reachable: OwnerStore = {
    claim: (...claim) =>
      outage.isOn ? Promise.reject(new Problem('UNAVAILABLE', 'down')) : store.claim(...claim),
    ownersOf: (keys) => store.ownersOf(keys),
    release: (key) => store.release(key),
    secret: () => store.secret(),
  };
  const requests: string[] = [];

  /** Returns a function that resolves to `ok`, or to the denial's reason. `named` are the objects in the body. */
  function startReplica() {
    const owners = new Owners(reachable, { clock, signal: stopped.signal, say: () => undefined });
    const objects = new OwnedObjects(owners, clock);
    return async (
      user: string,
      line: string,
      replies: Reply[] = [],
      named: string[] = [],
    ): Promise<string> => {
      const [method = '', pathAndQuery = ''] = line.split(' ');
      const [path = ''] = pathAndQuery.split('?');
      const pass: Crossing['pass'] = ({ request, response }, target) => {
        requests.push(`${request.method} ${target.pathAndQuery}`);
        void respond(response, replies.shift() ?? {});
      };
      const ignore = (): void => undefined;
      const messages = {
        request: { method, fields: [] },
        response: { on: ignore, begin: ignore, end: ignore, destroy: ignore },
        connection: { isOpen: true },
      };
      const crossing = {
        caller: { user },
        upstream: { name: 'provider', service: {} },
        target: { path, pathAndQuery },
        messages,
        pass,
      } as unknown as Crossing;
      const body = { kind: 'read', decoded: Buffer.alloc(0), references: { owned: new Set(named) } };
      const request = { route: keyRouteOf({} as Service, method, path), body } as unknown as CheckedRequest;
      const denial =
        (await objects.denialOf(crossing, request)) ??
        (await objects.pass(crossing, request).catch(ownerStoreFailed));
      return denial?.reason ?? 'ok';
    };
  }
  const expiringIn = (ms: number): string => new Date(clock.wallMs() + ms).toISOString();
  return { clock, store, outage, requests, startReplica, send: startReplica(), expiringIn };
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
  await send('ann', 'PATCH /v1beta/cachedContents/a', [
    { expireTime: expiringIn(HOUR_MS) },
    toReply(expiringIn(10 * DAY_MS)),
  ]);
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

describe('the extension of a cache', () => {
  const EXTEND = 'PATCH /v1beta/cachedContents/a?updateMask=ttl';

  /** `provide` responds to any request with the cache's current state, and `extendTo` changes that first. */
  async function startWithCache() {
    const world = start();
    const cache = { name: 'cachedContents/a', expireTime: world.expiringIn(HOUR_MS) };
    await world.send('ann', 'POST /v1beta/cachedContents', [cache]);
    const extendTo = (ms: number) => ({ ...Object.assign(cache, { expireTime: world.expiringIn(ms) }) });
    /** The replies for one extension. `patch` responds to the PATCH itself. */
    const provide = (patch: () => Promise<Reply>): Reply[] =>
      Array.from(
        { length: 3 },
        () => async () => (world.requests.at(-1) === EXTEND ? patch() : { ...cache }),
      );
    const ownerAfter = async (ms: number) => {
      world.clock.advance(ms);
      await setImmediate();
      return (await world.store.ownersOf(['a']))[0];
    };
    return { ...world, extendTo, provide, ownerAfter };
  }

  it('moves the end of its record', async () => {
    const { send, provide, extendTo, ownerAfter, requests } = await startWithCache();
    await send(
      'ann',
      EXTEND,
      provide(async () => extendTo(10 * DAY_MS)),
    );
    expect([await ownerAfter(10 * DAY_MS), await ownerAfter(DAY_MS)]).toEqual(['ann', undefined]);
    expect(requests).toContain('GET /v1beta/cachedContents/a');
  });

  it.each(['broken', 504] as const)('keeps it private if the response is %s', async (reply) => {
    const { send, provide, ownerAfter } = await startWithCache();
    await send(
      'ann',
      EXTEND,
      provide(async () => reply),
    );
    expect(await ownerAfter(10 * DAY_MS)).toBe('ann');
  });

  it('keeps it private if the replica dies before the response', async () => {
    const { send, provide, ownerAfter, startReplica } = await startWithCache();
    const arrived = Promise.withResolvers<void>();
    const neverRespond = () => {
      arrived.resolve();
      return new Promise<Reply>(() => undefined);
    };
    void send('ann', EXTEND, provide(neverRespond));
    await arrived.promise;
    await ownerAfter(10 * DAY_MS);
    expect(await startReplica()('ben', 'GET /v1beta/cachedContents/a')).toBe(DENIED);
  });

  it('is not forwarded while the store is unavailable', async () => {
    const { send, provide, extendTo, outage, requests } = await startWithCache();
    outage.isOn = true;
    expect(
      await send(
        'ann',
        EXTEND,
        provide(async () => extendTo(DAY_MS)),
      ),
    ).toBe('OWNERS_UNAVAILABLE');
    expect(requests).not.toContain(EXTEND);
  });

  it.each([
    ['rejects it', (cache: object) => [cache, 400, 429]],
    ['no longer has the cache', () => [403, 403, 403]],
  ])('leaves the end of its record unchanged if the provider %s', async (_, toReplies) => {
    const { send, ownerAfter, expiringIn } = await startWithCache();
    await send('ann', EXTEND, toReplies({ expireTime: expiringIn(HOUR_MS) }));
    expect([await ownerAfter(DAY_MS), await ownerAfter(HOUR_MS)]).toEqual(['ann', undefined]);
  });

  it('does not undo a later extension at another replica with its slow response', async () => {
    const { send, provide, extendTo, ownerAfter, startReplica } = await startWithCache();
    const overtaken = async () => {
      const reply = extendTo(2 * HOUR_MS);
      await startReplica()(
        'ann',
        EXTEND,
        provide(async () => extendTo(10 * DAY_MS)),
      );
      return reply;
    };
    await send('ann', EXTEND, provide(overtaken));
    expect([await ownerAfter(10 * DAY_MS), await ownerAfter(DAY_MS)]).toEqual(['ann', undefined]);
  });

  it('keeps it private if its response breaks off after an extension at another replica', async () => {
    const { send, provide, extendTo, ownerAfter, startReplica } = await startWithCache();
    const overtaken = async (): Promise<Reply> => {
      await startReplica()(
        'ann',
        EXTEND,
        provide(async () => extendTo(2 * HOUR_MS)),
      );
      return 'broken';
    };
    await send('ann', EXTEND, provide(overtaken));
    expect(await ownerAfter(10 * DAY_MS)).toBe('ann');
  });

  it('does not save its expiry after an outage, when another replica may have saved a later one', async () => {
    const { send, provide, extendTo, ownerAfter, outage, startReplica } = await startWithCache();
    const beforeOutage = async () => {
      outage.isOn = true;
      return extendTo(2 * HOUR_MS);
    };
    await send('ann', EXTEND, provide(beforeOutage));
    outage.isOn = false;
    await startReplica()(
      'ann',
      EXTEND,
      provide(async () => extendTo(10 * DAY_MS)),
    );
    await ownerAfter(HOUR_MS);
    expect(await ownerAfter(9 * DAY_MS)).toBe('ann');
  });
});

describe('the record of a result file', () => {
  const BATCH = { id: 'batch', output_file_id: 'results' };
  const LIST = ['GET /v1/batches?limit=5&api-version=1', { data: [BATCH] }] as const;
  const POLL = ['GET /v1/batches/batch?api-version=1', BATCH] as const;
  const CANCEL = ['POST /v1/batches/batch/cancel?api-version=1', BATCH] as const;

  async function startWithBatch() {
    const world = start();
    await world.send('ann', 'POST /v1/batches', [{ id: 'batch' }]);
    const file = { id: 'results', expires_at: Math.floor((world.clock.wallMs() + 30 * DAY_MS) / 1_000) };
    const ownerAfter = async (ms: number) => {
      world.clock.advance(ms);
      return (await world.store.ownersOf(['results']))[0];
    };
    return { ...world, file, ownerAfter };
  }

  it.each([LIST, POLL, CANCEL])('ends with the file if %s names it first', async (line, reply) => {
    const { send, file, ownerAfter, requests } = await startWithBatch();
    await send('ann', line, [reply, file]);
    expect(requests.at(-1)).toBe('GET /v1/files/results?api-version=1');
    expect([await ownerAfter(30 * DAY_MS), await ownerAfter(DAY_MS)]).toEqual(['ann', undefined]);
  });

  it.each([LIST, POLL])('does not return if %s names the file after its deletion', async (line, reply) => {
    const { send, file, ownerAfter } = await startWithBatch();
    await send('ann', line, [reply, file]);
    await send('ann', 'DELETE /v1/files/results');
    await send('ann', line, [reply, 404]);
    expect(await ownerAfter(0)).toBeUndefined();
  });

  it.each([
    ['exists', {}],
    ['is gone', 404],
  ])('is looked up for only one list if the file %s', async (_, file) => {
    const { send, requests } = await startWithBatch();
    for (let lists = 0; lists < 2; lists++) await send('ann', LIST[0], [LIST[1], file]);
    expect(requests.filter((line) => line.includes('/files/'))).toHaveLength(1);
  });

  it('gets its end from a later poll if the first lookup fails, and keeps it if another fails', async () => {
    const { send, file, ownerAfter } = await startWithBatch();
    for (const lookup of [500, file, 500]) {
      await send('ann', POLL[0], [BATCH, lookup]);
      expect(await ownerAfter(0)).toBe('ann');
    }
    expect(await ownerAfter(31 * DAY_MS)).toBeUndefined();
  });

  it('that 0.7 has stored without an end is released by a poll once the file is gone', async () => {
    const { send, store, ownerAfter } = await startWithBatch();
    await store.claim('results', 'ann');
    await send('ann', POLL[0], [BATCH, 404]);
    expect(await ownerAfter(0)).toBeUndefined();
  });

  it("ends like a batch's at Gemini, which keeps results for six weeks", async () => {
    const { send, store, clock } = await startWithBatch();
    const batch = { name: 'batches/batch', response: { responsesFile: 'files/batch-batch' } };
    await send('ann', 'GET /v1beta/batches/batch', [batch, 400]);
    clock.advance(JOB_RECORD_MS - HOUR_MS);
    expect(await store.ownersOf(['batch-batch'])).toEqual(['ann']);
    clock.advance(2 * HOUR_MS);
    expect(await store.ownersOf(['batch-batch'])).toEqual([undefined]);
  });
});

it("the record of Veo's video ends too", async () => {
  const { clock, store, send } = start();
  const generatedSamples = [{ video: { uri: 'https://host/v1beta/files/clip:download?alt=media' } }];
  await send('ann', `POST ${VEO}:predictLongRunning`, [{ name: 'operations/ID' }]);
  await send('ann', `GET ${VEO}/operations/ID`, [
    { response: { generateVideoResponse: { generatedSamples } } },
  ]);
  expect(await send('ben', 'GET /v1beta/files/clip:download')).toBe(DENIED);
  clock.advance(JOB_RECORD_MS + HOUR_MS);
  expect(await store.ownersOf(['clip'])).toEqual([undefined]);
});
