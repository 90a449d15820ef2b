// Tests key records between a control plane and a gateway's sidecar, in virtual time.

import { create } from '@bufbuild/protobuf';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { CAP_POLICY } from '../../../core/common/cap-names.ts';
import { DAY_MS } from '../../../core/common/time-units.ts';
import type { KeyRecord } from '../../../core/gateway/key-record.ts';
import { preferredOwner, shardOf } from '../../../core/lease/protocol/shard.ts';
import { serveGatewayRequest } from '../../../operator/gateway/gateway-requests.ts';
import { MovedUsageRegister } from '../../../operator/gateway/moved-usage.ts';
import { SharedKeys } from '../../../operator/gateway/shared-keys.ts';
import { SharedOwners } from '../../../operator/gateway/shared-owners.ts';
import { userAdmin } from '../../../operator/kube/admin/user-admin.ts';
import type { Store } from '../../../operator/store/store.ts';
import { GatewayStoreRequestSchema } from '../../../proto/gen/flyball/v1/gateway_store_pb.ts';
import { GatewayKeys } from '../../../sidecar/state/gateway-keys.ts';
import { readStatus, sendCall } from '../../send-call.ts';
import { gatewayPartsOf, openCallerPort, startControlled } from '../../sidecar/control/controlled.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { advance, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld, type WorldReplica } from '../control-world.ts';
import { createMemoryStore } from '../store/memory-store.ts';

const clock = useVirtualTime();
const POLICY = policyOf(['{name: all, unit: Concurrency, max: 10}']);

let world: ControlWorld;
let replica: WorldReplica;
beforeEach(async () => {
  world = new ControlWorld();
  replica = await world.start(POLICY);
});
afterEach(() => world.close());

const revocationOf = (id: string): KeyRecord => ({
  kind: 'revocation',
  id,
  by: 'root',
  atMs: 1,
  expiresMs: Math.floor(clock.wallMs()) + DAY_MS,
});
const capOf = (user: string, micros: number | undefined, atMs = 1): KeyRecord => ({
  kind: 'cap',
  user,
  micros,
  atMs,
});

async function record(...records: KeyRecord[]) {
  const result = await replica.admin.recordKeys({ namespace: 'default', records });
  await settled();
  return result;
}

async function startGateway(keys = new GatewayKeys('default', clock), replicas = [replica]) {
  const governed = await startControlled(
    replicas.map(({ address }) => address),
    { parts: { gateway: gatewayPartsOf(keys) } },
  );
  const { openaiBaseUrl } = await openCallerPort(governed);
  const body = {
    model: 'gpt-5-mini',
    max_completion_tokens: 8,
    messages: [{ role: 'user', content: 'hello' }],
  };
  const statusOf = (user: string) =>
    readStatus(sendCall(`${openaiBaseUrl}/chat/completions`, body, { 'flyball-user': user }));
  return { keys, statusOf };
}

it('a gateway has the records of its namespace when it starts, and then receives each change', async () => {
  expect(await record(revocationOf('a'))).toEqual({ outcome: 'unmatched' });
  await replica.admin.recordKeys({ namespace: 'other', records: [revocationOf('b')] });
  const { keys } = await startGateway();
  expect(keys.index.records).toMatchObject([{ id: 'a' }]);
  expect(await record(revocationOf('c'))).toEqual({ outcome: 'done' });
  expect(keys.index.records).toMatchObject([{ id: 'a' }, { id: 'c' }]);
});

it('a gateway sends back the records that the control plane has lost', async () => {
  const keys = new GatewayKeys('default', clock);
  keys.merge([revocationOf('a')]);
  await startGateway(keys);
  await settled();
  expect(await replica.admin.keyRecords({ namespace: 'default' })).toMatchObject([{ id: 'a' }]);
});

it('each of 300 users has their own cap, which can be changed and removed, and other users have none', async () => {
  const { statusOf } = await startGateway();
  for (const from of [0, 100, 200])
    await record(
      ...Array.from({ length: 100 }, (_, at) => capOf(`user-${from + at}`, at % 2 === 0 ? 0 : 1_000_000)),
    );
  await record(capOf('user-*', 0));
  const statuses = async (...users: string[]) => Promise.all(users.map(statusOf));
  expect(await statuses('user-298', 'user-299', 'user-300')).toEqual([403, 200, 200]);
  await record(capOf('user-298', undefined, 2), capOf('user-299', 0, 2));
  expect(await statuses('user-298', 'user-299')).toEqual([200, 403]);
});

describe("if the watch of the budget's owner lags", () => {
  /** Returns a gateway that has received the caps of ann and ben from another replica. */
  async function startWithLaggingOwner() {
    const shard = shardOf({ namespace: 'default', policy: CAP_POLICY });
    const [name, other] =
      preferredOwner(shard, ['a', 'b']) === 'a' ? (['a', 'b'] as const) : (['b', 'a'] as const);
    await world.close();
    world = new ControlWorld();
    const etcd = createMemoryStore(clock, world.keys);
    const store: Store = {
      ...etcd,
      watchUpdates: (prefix, updated) =>
        etcd.watchUpdates(prefix, (update) => {
          if (update.isComplete || !prefix.includes('gateway/keys')) updated(update);
        }),
    };
    const owner = await world.start(POLICY, { store, settings: { name } });
    replica = await world.start(POLICY, { settings: { name: other } });
    const gateway = await startGateway(undefined, [owner, replica]);
    await advance(15_000);
    await record(capOf('ann', 1_000_000), capOf('ben', 1_000_000));
    return gateway;
  }

  it("a call under the namespace's first cap is denied instead of going uncounted", async () => {
    const { statusOf } = await startWithLaggingOwner();
    expect(await statusOf('ann')).toBe(503);
  });

  it('the gateway tells the owner of each cap before it serves the user', async () => {
    const { keys, statusOf } = await startWithLaggingOwner();
    await expect(keys.enforceCap('ann')).resolves.toBeUndefined();
    expect(await statusOf('ann')).toBe(200);
    await expect(keys.enforceCap('ben')).resolves.toBeUndefined();
    expect(await statusOf('ben')).toBe(200);
    await keys.enforceCap('cleo', { kind: 'cap', user: 'cleo', micros: 1_000_000, atMs: 1 });
    expect(await statusOf('cleo')).toBe(200);
    expect(['ann', 'ben', 'cleo'].map((user) => keys.enforceCap(user))).toEqual(Array(3).fill(undefined));
  });
});

it.each([
  ['record keys', { case: 'recordKeys', value: JSON.stringify([capOf('ann', 9)]) }],
  ['move usage', { case: 'moveUsage', value: '[]' }],
] as const)("in a cluster, an agent's sidecar cannot %s", async (_, operation) => {
  const store = createMemoryStore(clock, world.keys);
  const stores = {
    owners: new SharedOwners(store, clock),
    keys: new SharedKeys(store, clock),
    usage: new MovedUsageRegister(store, clock),
  };
  const request = create(GatewayStoreRequestSchema, { operation });
  const codeFor = async (serviceAccount: string) =>
    (await serveGatewayRequest(stores, { namespace: 'a', serviceAccount }, request)).code;
  expect([await codeFor('agent'), await codeFor('flyball-gateway')]).toEqual(['FORBIDDEN', '']);
});

it('obsolete records are deleted', async () => {
  await record(revocationOf('a'), { kind: 'agent', agent: 'old', expiresMs: 1 });
  await new SharedKeys(createMemoryStore(clock, world.keys), clock).prune();
  expect(await replica.admin.keyRecords({ namespace: 'default' })).toMatchObject([{ id: 'a' }]);
});

it("a namespace's administrator acts only there, and under their own name", async () => {
  const ann = userAdmin(
    replica.admin,
    { name: 'ann', reads: new Set(['a', 'b']), acts: new Set(['a']) },
    clock,
  );
  const records = [revocationOf('x')];
  await expect(ann.recordKeys({ namespace: 'b', records })).rejects.toMatchObject({ code: 'FORBIDDEN' });
  await expect(ann.keyRecords({ namespace: 'c' })).rejects.toMatchObject({ code: 'FORBIDDEN' });
  await ann.recordKeys({ namespace: 'a', records });
  expect(await ann.keyRecords({ namespace: 'a' })).toMatchObject([{ id: 'x', by: 'ann' }]);
});
