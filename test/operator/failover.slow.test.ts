import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { RESERVATION_DEADLINE_MS } from '../../core/chain/engine.ts';
import { GRANT_MS, REPORT_TIMEOUT_MS } from '../../core/lease/protocol/safety.ts';
import { preferredOwner, shardOf } from '../../core/lease/protocol/shard.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import { formatShard, memberKey } from '../../operator/membership/cluster-layout.ts';
import { SHARE_RECORDS_PREFIX } from '../../operator/shards/share-record-table.ts';
import { FORGOTTEN_PREFIX, forgottenKey } from '../../operator/sidecars/register-layout.ts';
import { KEY_PREFIX, type Store } from '../../operator/store/store.ts';
import { call, startControlled } from '../sidecar/control/controlled.ts';
import { policyOf } from '../sidecar/governed.ts';
import { advance, idle, settled, useVirtualTime } from '../time/virtual-time.ts';
import { ControlWorld, type WorldReplica } from './control-world.ts';
import { AskingSidecar } from './sidecars/asking-sidecar.ts';
import { createMemoryStore } from './store/memory-store.ts';

const clock = useVirtualTime();

const SHARD = shardOf({ namespace: 'default', policy: 'test' });
/** A rate slow enough for its usage to be persisted across owners. */
const POLICY = policyOf(['{name: calls, unit: Requests, rates: [{limit: 10, window: 1h}]}']);
const RULE = 'RateLimitPolicy/default/test/calls/Requests//3600000';
const ONE_SLOT = '{name: slots, unit: Concurrency, max: 1}';
const SLOT_RULE = 'RateLimitPolicy/default/test/slots/Concurrency//0';

let world: ControlWorld;
let sidecar: AskingSidecar;
beforeEach(() => {
  world = new ControlWorld();
  sidecar = new AskingSidecar('asker', SHARD);
});
afterEach(async () => {
  sidecar.close();
  await world.close();
});

async function startBoth(policy = POLICY): Promise<{ owner: WorldReplica; other: WorldReplica }> {
  const replicas = [await world.start(policy), await world.start(policy)] as const;
  for (const { address } of replicas) sidecar.connect(address);
  const [first, second] = replicas;
  const preferred = preferredOwner(SHARD, [first.name, second.name]);
  await idle();
  const { shards } = await first.view();
  expect(new Set(shards.map(({ owner }) => owner)).size).toBe(2);
  expect(shards.find(({ shard }) => shard === SHARD)?.owner).toBe(preferred);
  return preferred === first.name ? { owner: first, other: second } : { owner: second, other: first };
}

const refusals = async (calls: number, rule = RULE): Promise<number> => {
  const answers = await Promise.all(Array.from({ length: calls }, () => sidecar.ask([rule])));
  return answers.filter(({ kind }) => kind === 'refused').length;
};

function expireLease({ name }: WorldReplica): void {
  const [member] = world.keys.read(memberKey(name)).entries;
  world.keys.endLease(JSON.parse(member?.value ?? '').lease);
}

/**
 * Starts a replica whose lease is uncertain between `cutOff` and `reconnect`, and which gets no new lease in that time.
 * Each write of a share table takes `writeMs`.
 */
async function startPartitionable(policy: string, writeMs = 0) {
  const store = createMemoryStore(clock, world.keys);
  let partition: PromiseWithResolvers<void> | undefined;
  const lease: Store['lease'] = async (ttlMs, lost) => {
    await partition?.promise;
    const granted = await store.lease(ttlMs, lost);
    return {
      id: granted.id,
      get safeUntilMs() {
        return partition === undefined ? granted.safeUntilMs : 0;
      },
      revoke: () => granted.revoke(),
    };
  };
  const write: Store['write'] = async (conditions, changes) => {
    if (writeMs > 0 && changes[0]?.key.startsWith(SHARE_RECORDS_PREFIX)) await sleep(clock, writeMs);
    return store.write(conditions, changes);
  };
  const owner = await world.start(policy, { store: { ...store, lease, write } });
  const cutOff = (): void => {
    partition = Promise.withResolvers();
  };
  const reconnect = (): void => {
    partition?.resolve();
    partition = undefined;
  };
  return { owner, cutOff, reconnect };
}

function connectNewcomer({ address }: WorldReplica): AskingSidecar {
  const newcomer = new AskingSidecar('newcomer', SHARD);
  onTestFinished(() => newcomer.close());
  newcomer.connect(address);
  return newcomer;
}

/** Starts a new owner that has not yet heard from `sidecar`, whose call occupies the only slot. */
async function startTakeover() {
  const policy = policyOf([ONE_SLOT]);
  const first = await world.start(policy);
  sidecar.connect(first.address);
  expect(await sidecar.ask([SLOT_RULE])).toMatchObject({ kind: 'granted' });
  await first.close();
  const started = await startPartitionable(policy);
  await advance(200);
  return started;
}

describe('shard failover', () => {
  it('moves the exact usage to another replica on a graceful shutdown', async () => {
    const { owner, other } = await startBoth();
    const askedMs = clock.nowMs();
    expect(await refusals(4)).toBe(0);
    await owner.close();
    // All of these grants expire only after GRANT_MS.
    expect(clock.nowMs() - askedMs).toBeGreaterThan(GRANT_MS);
    expect(await refusals(8)).toBe(2);
    expect(sidecar.owner).toBe(other.name);
  });

  it.each(['unit: Requests, rates: [{limit: 10, window: 1h, strict: true}]', 'unit: Concurrency, max: 1'])(
    'fails no call during a graceful shutdown, under a limit with %s that never holds',
    async (limit) => {
      const policy = policyOf(
        [`{name: calls, ${limit}, onLimit: {action: Deny}}`],
        '  failureMode: Closed\n',
      );
      const replicas = [await world.start(policy), await world.start(policy)];
      const preferred = preferredOwner(
        SHARD,
        replicas.map(({ name }) => name),
      );
      const agent = await startControlled(replicas.map(({ address }) => address));
      await settled();
      expect((await call(agent)).status).toBe(200);
      const closing = replicas.find(({ name }) => name === preferred)?.close();
      await idle();
      // The old owner waits for its last grant to expire, and then the new one does. Together they exceed the timeout.
      expect((await call(agent)).status).toBe(200);
      await closing;
    },
  );

  it('also preserves the usage of per-minute limits on a graceful shutdown', async () => {
    const { owner } = await startBoth(
      policyOf(['{name: calls, unit: Requests, rates: [{limit: 10, window: 1m}]}']),
    );
    const rule = 'RateLimitPolicy/default/test/calls/Requests//60000';
    expect(await refusals(4, rule)).toBe(0);
    await owner.close();
    // The handover takes less than the 6 s in which one unit refills.
    expect(await refusals(9, rule)).toBe(3);
  });

  it('waits for outstanding reservations when the only replica is replaced', async () => {
    const policy = policyOf(['{name: slots, unit: Concurrency, max: 1}']);
    const rule = 'RateLimitPolicy/default/test/slots/Concurrency//0';
    const first = await world.start(policy);
    sidecar.connect(first.address);
    expect(await sidecar.ask([rule])).toMatchObject({ kind: 'granted' });
    await first.close();
    const { address } = await world.start(policy);
    const newcomer = new AskingSidecar('newcomer', SHARD);
    onTestFinished(() => newcomer.close());
    newcomer.connect(address);
    const asked = newcomer.ask([rule]);
    await advance(GRANT_MS + 500);
    sidecar.connect(address);
    expect(await asked).toMatchObject({ kind: 'refused' });
  });

  it('does not wait for dead sidecars when the only replica is replaced, even if they are declared dead during startup', async () => {
    const policy = policyOf(['{name: slots, unit: Concurrency, max: 1}'], '  failureMode: Closed\n');
    const rule = 'RateLimitPolicy/default/test/slots/Concurrency//0';
    const first = await world.start(policy);
    sidecar.connect(first.address);
    expect(await sidecar.ask([rule])).toMatchObject({ kind: 'granted' });
    sidecar.disconnect();
    await first.close();
    const store = createMemoryStore(clock, world.keys);
    let hear = (): void => undefined;
    const heard = new Promise<void>((resolve) => {
      hear = resolve;
    });
    let reads = 0;
    const { address } = await world.start(policy, {
      store: {
        ...store,
        read: async (prefix) => {
          const reading = await store.read(prefix);
          if (!FORGOTTEN_PREFIX.startsWith(prefix)) return reading;
          // The new owner's list of expected sidecars is read before this point, but delivered after it.
          reads += 1;
          await heard;
          return reading;
        },
        watch: (prefix, changed) =>
          store.watch(prefix, (reading) => {
            changed(reading);
            if (prefix === FORGOTTEN_PREFIX && reading.entries.length > 0) hear();
          }),
      },
    });
    await idle();
    expect(reads).toBeGreaterThan(0);
    world.keys.write([], [{ kind: 'put', key: forgottenKey('asker'), value: '' }]);
    const newcomer = new AskingSidecar('newcomer', SHARD);
    onTestFinished(() => newcomer.close());
    newcomer.connect(address);
    expect(await newcomer.ask([rule])).toMatchObject({ kind: 'granted' });
  });

  it('does not wait for sidecars that never sent the old owner a request', async () => {
    // Under `Closed`, a wait for the idle sidecar would outlast the test.
    const spec = '  selector: {matchLabels: {team: busy}}\n  failureMode: Closed\n';
    const { owner, other } = await startBoth(policyOf(['{name: slots, unit: Concurrency, max: 1}'], spec));
    await startControlled([owner.address, other.address], { workload: { pod: 'idle' } });
    await idle();
    expect((await other.view()).sidecars).toHaveLength(2);
    await owner.close();
    const rule = 'RateLimitPolicy/default/test/slots/Concurrency//0';
    expect(await sidecar.ask([rule])).toMatchObject({ kind: 'granted' });
  });

  it('grants only the remaining units after the old owner loses its store lease', async () => {
    const { owner } = await startBoth();
    expect(await refusals(4)).toBe(0);
    expireLease(owner);
    // The usage persisted in advance, at most one step, is forfeited.
    expect(await refusals(8)).toBeGreaterThanOrEqual(2);
  });
});

describe('a replica that wins a shard back after its lease expired', () => {
  const rule = 'RateLimitPolicy/default/test/calls/Requests//60000';
  const toPolicy = (limit: number) =>
    policyOf([`{name: calls, unit: Requests, rates: [{limit: ${limit}, window: 1m}]}`]);

  /** Starts a replica that has granted 4 of 10 calls. After `cutOff`, it gets no new lease until `reconnect`. */
  async function startOwner(policy = toPolicy(10), asked = rule) {
    const store = createMemoryStore(clock, world.keys);
    let reachable = Promise.resolve();
    const lease: Store['lease'] = (...given) => reachable.then(() => store.lease(...given));
    const owner = await world.start(policy, { store: { ...store, lease } });
    sidecar.connect(owner.address);
    expect(await refusals(4, asked)).toBe(0);
    const { promise, resolve } = Promise.withResolvers<void>();
    const cutOff = (): void => {
      reachable = promise;
      expireLease(owner);
    };
    return { owner, cutOff, reconnect: resolve };
  }

  it('continues at once with the levels in its memory, however often that happens', async () => {
    const { owner } = await startOwner();
    const startMs = clock.nowMs();
    for (let round = 0; round < 2; round++) {
      expireLease(owner);
      expect(await refusals(2, rule)).toBe(0);
    }
    expect(clock.nowMs() - startMs).toBeLessThan(4 * GRANT_MS);
    expect(await refusals(5, rule)).toBe(3);
  });

  it('saves usage under its new claim, and hands it over exactly', async () => {
    const { owner } = await startOwner(POLICY, RULE);
    expireLease(owner);
    expect(await refusals(2)).toBe(0);
    await owner.close();
    sidecar.connect((await world.start(POLICY)).address);
    expect(await refusals(5)).toBe(1);
  });

  it('discards its memory if another replica has served the shard meanwhile', async () => {
    const { cutOff, reconnect } = await startOwner();
    cutOff();
    const other = await world.start(toPolicy(10));
    sidecar.connect(other.address);
    await advance(40_000);
    expect(await refusals(10, rule)).toBeLessThan(5);
    await other.close();
    reconnect();
    // Its own bucket has been full for a while.
    expect(await refusals(10, rule)).toBeGreaterThanOrEqual(9);
  });

  it('discards its memory if the saved usage has changed, as after a restore', async () => {
    const { cutOff, reconnect } = await startOwner();
    cutOff();
    const key = `${KEY_PREFIX}v1/use/${formatShard(SHARD)}/turn`;
    world.keys.write([], [{ kind: 'put', key, value: '' }]);
    reconnect();
    expect(await refusals(6, rule)).toBe(6);
  });

  it('knows of the sidecars that died meanwhile', async () => {
    const slots = 'RateLimitPolicy/default/test/slots/Concurrency//0';
    const { owner, cutOff, reconnect } = await startOwner(
      policyOf(['{name: slots, unit: Concurrency, max: 4}']),
      slots,
    );
    cutOff();
    sidecar.close();
    owner.markDead('asker');
    reconnect();
    sidecar = new AskingSidecar('newcomer', SHARD);
    sidecar.connect(owner.address);
    expect(await refusals(5, slots)).toBe(1);
  });

  it('does not wait for idle sidecars that acknowledged its claim during a failed resume', async () => {
    const policy = policyOf([ONE_SLOT], '  selector: {matchLabels: {team: busy}}\n  failureMode: Closed\n');
    // The write that fails the resume takes longer than the announcement of the new claim.
    const { owner, cutOff, reconnect } = await startPartitionable(policy, 200);
    await startControlled([owner.address], { workload: { pod: 'idle' } });
    await advance(1_000);
    cutOff();
    expireLease(owner);
    const other = await world.start(policy);
    await advance(2_000);
    await other.close();
    reconnect();
    await advance(3_000);
    sidecar.connect(owner.address);
    const reply = await Promise.race([sidecar.ask([SLOT_RULE]), sleep(clock, 5_000)]);
    expect(reply).toMatchObject({ kind: 'granted' });
  });

  it('waits again for running calls if it lost the shard before all sidecars had reported', async () => {
    const { owner, cutOff, reconnect } = await startTakeover();
    cutOff();
    expireLease(owner);
    const newcomer = connectNewcomer(owner);
    await advance(REPORT_TIMEOUT_MS + 1_000);
    const asked = newcomer.ask([SLOT_RULE]);
    reconnect();
    await advance(2_000);
    sidecar.connect(owner.address);
    expect(await asked).toMatchObject({ kind: 'refused' });
  });

  it('waits for running calls if it learns of the loss only after their reservations have expired', async () => {
    const { owner, cutOff, reconnect } = await startPartitionable(
      policyOf([ONE_SLOT], '  failureMode: Closed\n'),
    );
    sidecar.connect(owner.address);
    expect(await sidecar.ask([SLOT_RULE])).toMatchObject({ kind: 'granted' });
    cutOff();
    sidecar.disconnect();
    await advance(RESERVATION_DEADLINE_MS + 10_000);
    expireLease(owner);
    reconnect();
    sidecar.connect(owner.address);
    await advance(10_000);
    expect(await connectNewcomer(owner).ask([SLOT_RULE])).toMatchObject({ kind: 'refused' });
  });

  it('keeps its exact usage after a pause that is too long for a resume', async () => {
    const policy = policyOf(['{name: calls, unit: Requests, rates: [{limit: 200, window: 24h}]}']);
    const daily = 'RateLimitPolicy/default/test/calls/Requests//86400000';
    const { owner, cutOff, reconnect } = await startPartitionable(policy);
    sidecar.connect(owner.address);
    for (let call = 0; call < 50; call++) await sidecar.ask([daily]);
    cutOff();
    await advance(70_000);
    expireLease(owner);
    reconnect();
    await advance(5_000);
    expect(await refusals(151, daily)).toBe(1);
  });
});

describe('an owner', () => {
  it('keeps the reservations of running calls during a long etcd outage that its lease survives', async () => {
    const { owner, cutOff, reconnect } = await startPartitionable(
      policyOf([ONE_SLOT], '  failureMode: Closed\n'),
    );
    sidecar.connect(owner.address);
    expect(await sidecar.ask([SLOT_RULE])).toMatchObject({ kind: 'granted' });
    cutOff();
    await advance(RESERVATION_DEADLINE_MS + 10_000);
    reconnect();
    await advance(10_000);
    expect(await connectNewcomer(owner).ask([SLOT_RULE])).toMatchObject({ kind: 'refused' });
  });

  it('keeps waiting for a missing sidecar whose reports it dropped during an etcd outage', async () => {
    const { owner, cutOff, reconnect } = await startTakeover();
    cutOff();
    sidecar.connect(owner.address);
    await advance(REPORT_TIMEOUT_MS + 1_000);
    // The newcomer's request must arrive before the sidecar's next report.
    sidecar.disconnect();
    reconnect();
    const asked = connectNewcomer(owner).ask([SLOT_RULE]);
    await advance(500);
    sidecar.connect(owner.address);
    expect(await asked).toMatchObject({ kind: 'refused' });
  });

  it('does not reply to sidecars while its ownership of the shard is uncertain', async () => {
    const store = createMemoryStore(clock, world.keys);
    let isSure = true;
    const doubting: Store = {
      ...store,
      get health() {
        return store.health;
      },
      lease: async (ttlMs, lost) => {
        const lease = await store.lease(ttlMs, lost);
        return {
          id: lease.id,
          get safeUntilMs() {
            return isSure ? lease.safeUntilMs : 0;
          },
          revoke: () => lease.revoke(),
        };
      },
    };
    const replica = await world.start(POLICY, { store: doubting });
    sidecar.connect(replica.address);
    expect(await refusals(1)).toBe(0);
    isSure = false;
    let isAnswered = false;
    const asked = sidecar.ask([RULE]).then(() => {
      isAnswered = true;
    });
    // The reply to the first of these reports would have arrived by now.
    const before = sidecar.reports;
    await advance(1_500);
    expect(sidecar.reports).toBeGreaterThan(before + 3);
    expect(isAnswered).toBe(false);
    isSure = true;
    await asked;
  });
});
