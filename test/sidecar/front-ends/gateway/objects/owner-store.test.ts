// The contract of both stores of object owners. The control plane's store is reached through its request handler.

import { create } from '@bufbuild/protobuf';
import { describe, expect, it, onTestFinished } from 'vitest';
import { CachedSnapshot } from '../../../../../lib/state-file/cached-snapshot.ts';
import { isTransient } from '../../../../../operator/backup/backup.ts';
import { serveGatewayRequest } from '../../../../../operator/gateway/gateway-requests.ts';
import { MovedUsageRegister } from '../../../../../operator/gateway/moved-usage.ts';
import { SharedKeys } from '../../../../../operator/gateway/shared-keys.ts';
import { type GatewayScope, SharedOwners } from '../../../../../operator/gateway/shared-owners.ts';
import { ConnectRequestSchema } from '../../../../../proto/gen/flyball/v1/control_service_pb.ts';
import { GatewayStoreReplySchema } from '../../../../../proto/gen/flyball/v1/gateway_store_pb.ts';
import { ControlGatewayStore, SAVED_SECRET } from '../../../../../sidecar/control/control-gateway-store.ts';
import type { ReplicaStream } from '../../../../../sidecar/control/link/replica-stream.ts';
import { MovedOwners } from '../../../../../sidecar/front-ends/gateway/objects/moved-owners.ts';
import type { OwnerStore } from '../../../../../sidecar/front-ends/gateway/objects/owner-store.ts';
import {
  OWNERS_LAYOUT,
  SqliteOwnerStore,
} from '../../../../../sidecar/front-ends/gateway/objects/sqlite-owner-store.ts';
import { createFolder } from '../../../../folder.ts';
import { createMemoryStore, MemoryKeys } from '../../../../operator/store/memory-store.ts';
import { SILENT } from '../../../../silent-log.ts';
import { testClock } from '../../../../time/test-clock.ts';
import { advance, useVirtualTime } from '../../../../time/virtual-time.ts';

const unsavedSecret = () => new CachedSnapshot(SAVED_SECRET, { folder: undefined, log: SILENT });

const BOUNDS = { user: 2, gateway: 6, all: 48 };
const SCOPE = { namespace: 'agents', serviceAccount: 'flyball-gateway' };

/** Returns a function that opens the same records again, as a restarted gateway or another replica would. */
function inFolder(): () => OwnerStore {
  const folder = createFolder();
  onTestFinished(() => folder.remove());
  return () => {
    const store = new SqliteOwnerStore(folder.path, testClock(), BOUNDS);
    onTestFinished(() => store.close());
    return store;
  };
}

function inEtcd(etcd = createMemoryStore(testClock(), new MemoryKeys())) {
  return (scope: GatewayScope = SCOPE): ControlGatewayStore => {
    const stores = {
      owners: new SharedOwners(etcd, testClock(), BOUNDS),
      keys: new SharedKeys(etcd, testClock()),
      usage: new MovedUsageRegister(etcd, testClock()),
    };
    const send: ReplicaStream['send'] = (request) => {
      const { message } = create(ConnectRequestSchema, request);
      if (message.case === 'gatewayRequest')
        void serveGatewayRequest(stores, scope, message.value).then((reply) => store.receive(reply));
    };
    const streams = [{ isFull: false, send } as ReplicaStream];
    const store = new ControlGatewayStore(() => streams, testClock(), unsavedSecret());
    return store;
  };
}

describe.each([
  ['a state folder', inFolder],
  ['etcd', () => inEtcd()],
])('in %s', (_, prepare) => {
  it('an object keeps its first owner until it is released', async () => {
    const open = prepare();
    await open().claim('file-a', 'ann');
    await open().claim('file-a', 'ben');
    await open().claim('file-ab', 'ben');
    expect(await open().ownersOf(['file-ab', 'file-', 'file-a'])).toEqual(['ben', undefined, 'ann']);
    await open().release('file-a');
    expect(await open().ownersOf(['file-a', 'file-ab'])).toEqual([undefined, 'ben']);
  });

  it('the objects of a user and of a gateway are bounded, also under concurrent claims', async () => {
    const open = prepare();
    const claims = await Promise.allSettled(['a', 'b', 'c'].map((key) => open().claim(key, 'ann')));
    expect(claims.filter(({ status }) => status === 'rejected')).toMatchObject([
      { reason: { code: 'EXHAUSTED', message: expect.stringContaining('at most 2 stored objects') } },
    ]);
    const store = open();
    await store.claim('d', 'ben');
    for (const user of ['cleo', 'dan', 'eve']) await store.claim(user, user);
    await expect(store.claim('e', 'fay')).rejects.toThrow('the gateway cannot record more');
    await store.release('d');
    await store.claim('e', 'fay');
    expect(await store.ownersOf(['e'])).toEqual(['fay']);
  });

  it('the records of expired files make room, and no others', async () => {
    const store = prepare()();
    await store.claim('expired', 'ann', 1);
    // A user can upload a file under the name of an earlier one.
    await store.claim('valid', 'ann', 1);
    await store.claim('valid', 'ann', Math.ceil(testClock().wallMs()) + 3_600_000);
    await store.claim('new', 'ann');
    expect(await store.ownersOf(['expired', 'valid', 'new'])).toEqual([undefined, 'ann', 'ann']);
    await expect(store.claim('more', 'ann')).rejects.toThrow('at most 2 stored objects');
  });

  it('another user can reuse the name of an expired file', async () => {
    const store = prepare()();
    await store.claim('report', 'ann', 1);
    expect(await store.ownersOf(['report'])).toEqual([undefined]);
    await store.claim('report', 'ben');
    expect(await store.ownersOf(['report'])).toEqual(['ben']);
  });

  it('a user who has objects leaves the last records to users who have none', async () => {
    const store = prepare()();
    for (const user of ['ann', 'ben', 'cleo']) await store.claim(user, user);
    await expect(store.claim('a', 'ann')).rejects.toThrow('reserved for users who have fewer');
    await store.claim('a', 'dan');
  });

  it('all replicas get the same secret', async () => {
    const open = prepare();
    const secrets = await Promise.all([open().secret(), open().secret()]);
    expect(secrets[0]).toHaveLength(32);
    expect([secrets[1], await open().secret()]).toEqual([secrets[0], secrets[0]]);
    expect(await prepare()().secret()).not.toEqual(secrets[0]);
  });

  it.each([[['']], [['a\n']], [['x'.repeat(257)]], [Array(1_001).fill('a')]])(
    'invalid keys are rejected (%#)',
    async (keys) => {
      await expect(prepare()().ownersOf(keys)).rejects.toMatchObject({ code: 'INVALID' });
    },
  );
});

describe('after a move to a control plane', () => {
  useVirtualTime();

  /** `start` returns the store of a gateway whose state folder has these owners. */
  async function move(owners: Record<string, string>, obsoleteMs?: number) {
    const folder = createFolder();
    const stopped = new AbortController();
    onTestFinished(() => {
      stopped.abort();
      folder.remove();
    });
    const alone = new SqliteOwnerStore(folder.path, testClock());
    for (const [key, user] of Object.entries(owners)) await alone.claim(key, user, obsoleteMs);
    const secret = await alone.secret();
    alone.close();
    const open = inEtcd();
    const start = () => new MovedOwners(folder.path, open(), testClock());
    return {
      folder,
      secret,
      start,
      other: open(),
      copy: (store = start()) => store.copy(SILENT, stopped.signal),
    };
  }

  it('objects keep their owners before they are copied, even against a new claim', async () => {
    const store = (await move({ a: 'ann', b: 'ann', c: 'cleo' })).start();
    await store.claim('b', 'ben');
    await store.release('c');
    expect(await store.ownersOf(['a', 'b', 'c'])).toEqual(['ann', 'ann', undefined]);
  });

  it('other replicas get the secret and the owners, until these are obsolete', async () => {
    const { copy, other, secret } = await move({ a: 'ann', b: 'ben' }, testClock().wallMs() + 60_000);
    await copy();
    expect([await other.ownersOf(['a', 'b']), await other.secret()]).toEqual([['ann', 'ben'], secret]);
    await advance(60_000);
    expect(await other.ownersOf(['a', 'b'])).toEqual([undefined, undefined]);
  });

  it('a secret that the replicas already use is kept, with a warning', async () => {
    const { start, other } = await move({});
    const secret = await other.secret();
    expect(await start().secret()).toEqual(secret);
    const warnings: string[] = [];
    await start().copy({ ...SILENT, warn: (text) => warnings.push(text) }, new AbortController().signal);
    expect(warnings[0]).toContain('no longer work');
  });

  it('a restart does not restore the record of a deleted object', async () => {
    const { copy, start, other } = await move({ a: 'ann' });
    await copy();
    await other.release('a');
    const restarted = start();
    await copy(restarted);
    expect(await restarted.ownersOf(['a'])).toEqual([undefined]);
  });

  it("a user who has no room delays no other user's records, and the copy is retried", async () => {
    const { copy, other } = await move({ a: 'ann', b: 'ben' });
    for (const key of ['x', 'y']) await other.claim(key, 'ann');
    void copy();
    await advance(1_000);
    expect(await other.ownersOf(['a', 'b'])).toEqual([undefined, 'ben']);
    await other.release('x');
    await advance(5_000);
    expect(await other.ownersOf(['a', 'b'])).toEqual(['ann', 'ben']);
  });

  it('a lost file does not count as one without owners', async () => {
    const { folder, start } = await move({ a: 'ann' });
    folder.write(OWNERS_LAYOUT.name, '');
    await expect(start().ownersOf(['a'])).rejects.toThrow('flyball accept-loss');
  });
});

it('without a state folder, owners are kept in memory', async () => {
  const store = new SqliteOwnerStore(undefined, testClock());
  onTestFinished(() => store.close());
  await store.claim('a', 'ann');
  expect(await store.ownersOf(['a'])).toEqual(['ann']);
});

it("another namespace or service account cannot read a gateway's owners or secret", async () => {
  const open = inEtcd();
  await open().claim('a', 'ann');
  for (const other of [open({ ...SCOPE, namespace: 'other' }), open({ ...SCOPE, serviceAccount: 'agent' })]) {
    expect(await other.ownersOf(['a'])).toEqual([undefined]);
    expect(await other.secret()).not.toEqual(await open().secret());
  }
});

it("a sidecar that acts as a gateway cannot use up the control plane's room", async () => {
  const owners = new SharedOwners(createMemoryStore(testClock(), new MemoryKeys()), testClock(), {
    ...BOUNDS,
    all: 6,
  });
  const agent = { ...SCOPE, serviceAccount: 'agent' };
  await Promise.allSettled([...'abcdef'].map((key) => owners.claim(agent, key, key)));
  await owners.claim(SCOPE, 'a', 'ann');
  expect(await owners.ownersOf(SCOPE, ['a'])).toEqual(['ann']);
});

it('records in etcd are in backups, and one of a newer format does not count as absent', async () => {
  const etcd = createMemoryStore(testClock(), new MemoryKeys());
  const store = inEtcd(etcd)();
  await Promise.all([store.claim('a', 'ann'), store.secret()]);
  const keys = (await etcd.read('/')).entries.map(({ key }) => key);
  expect(keys.filter((key) => !isTransient(key))).toHaveLength(5);
  await etcd.write(
    [],
    keys.map((key) => ({ kind: 'put', key, value: '{"format":2}' })),
  );
  await expect(store.ownersOf(['a'])).rejects.toThrow('upgrade the control plane');
});

it('obsolete records in etcd still make room after the clock is set back', async () => {
  let wallMs = 2e12;
  const owners = new SharedOwners(
    createMemoryStore(testClock(), new MemoryKeys()),
    { wallMs: () => wallMs },
    BOUNDS,
  );
  for (const key of ['a', 'b']) await owners.claim(SCOPE, key, 'ann');
  await expect(owners.claim(SCOPE, 'c', 'ann')).rejects.toThrow('at most 2 stored objects');
  wallMs = 1e12;
  await owners.claim(SCOPE, 'a', 'ann', 1);
  await owners.claim(SCOPE, 'c', 'ann');
  expect(await owners.ownersOf(SCOPE, ['b', 'c'])).toEqual(['ann', 'ann']);
});

describe('in etcd', () => {
  const clock = useVirtualTime();

  it('obsolete records are deleted long before a bound is reached', async () => {
    const etcd = createMemoryStore(clock, new MemoryKeys());
    const owners = new SharedOwners(etcd, clock);
    for (let at = 0; at < 40; at++)
      await owners.claim(SCOPE, `old-${at}`, 'ann', Math.ceil(clock.wallMs()) + 1);
    for (let minute = 0; minute < 256; minute++) {
      await advance(60_000);
      await owners.claim(SCOPE, 'kept', 'ben');
    }
    await advance(1);
    // The record, and its counts for ben, the gateway and the control plane.
    expect((await etcd.read('/')).entries).toHaveLength(4);
  });
});

describe('without a replica', () => {
  const clock = useVirtualTime();

  it('a lookup fails at once', async () => {
    const startMs = clock.nowMs();
    await expect(new ControlGatewayStore(() => [], clock, unsavedSecret()).ownersOf(['a'])).rejects.toThrow(
      'is unavailable',
    );
    expect(clock.nowMs()).toBe(startMs);
  });

  it('a claim waits for one for three seconds', async () => {
    const reply = create(GatewayStoreReplySchema);
    const send: ReplicaStream['send'] = (request) => {
      const { message } = create(ConnectRequestSchema, request);
      if (message.case === 'gatewayRequest')
        queueMicrotask(() => store.receive({ ...reply, number: message.value.number }));
    };
    const streams: ReplicaStream[] = [];
    const store = new ControlGatewayStore(() => streams, clock, unsavedSecret());
    await expect(store.claim('a', 'ann')).rejects.toMatchObject({ code: 'UNAVAILABLE' });
    clock.after(2_000, () => streams.push({ isFull: false, send } as ReplicaStream));
    await expect(store.claim('a', 'ann')).resolves.toBeUndefined();
  });
});
