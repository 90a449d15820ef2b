import { afterEach, describe, expect, it } from 'vitest';
import { preferredOwner, SHARDS } from '../../../core/lease/protocol/shard.ts';
import {
  CLAIMS,
  type Cluster,
  claimKey,
  memberKey,
  type ReplicaClaim,
} from '../../../operator/membership/cluster-layout.ts';
import { Membership } from '../../../operator/membership/membership.ts';
import type { Store } from '../../../operator/store/store.ts';
import { SILENT } from '../../silent-log.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { createMemoryStore, MemoryKeys } from '../store/memory-store.ts';

const clock = useVirtualTime();

type Replica = {
  readonly membership: Membership;
  readonly own: Map<ReplicaClaim, number>;
  readonly events: string[];
  cluster(): Cluster | undefined;
};

let keys = new MemoryKeys();
let stops: (() => Promise<void>)[] = [];

afterEach(async () => {
  await Promise.all(stops.map((stop) => stop()));
  stops = [];
  keys = new MemoryKeys();
});

function join(name: string, store = createMemoryStore(clock, keys)): Replica {
  const own = new Map<ReplicaClaim, number>();
  const events: string[] = [];
  let cluster: Cluster | undefined;
  const end = (event: string, claim: ReplicaClaim): void => {
    events.push(`${event} ${claim}`);
    own.delete(claim);
  };
  const user = {
    won: (claim: ReplicaClaim, epoch: number) => {
      own.set(claim, epoch);
    },
    release: async (claim: ReplicaClaim) => end('released', claim),
    lost: (claim: ReplicaClaim) => end('lost', claim),
    clusterChanged: (changed: Cluster) => {
      cluster = changed;
    },
  };
  const membership = new Membership({
    store,
    clock,
    log: SILENT,
    name,
    address: `${name}:1`,
    healthPort: 2,
    user,
    connectWindowMs: () => 0,
  });
  stops.push(async () => {
    await membership.leave();
    await store.close();
  });
  return { membership, own, events, cluster: () => cluster };
}

const shardsFor = (name: string, members: readonly string[]): ReplicaClaim[] =>
  CLAIMS.filter((claim) => claim !== 'publisher' && preferredOwner(claim, members) === name);
const shardsOf = ({ own }: Replica): ReplicaClaim[] =>
  [...own.keys()].filter((claim) => claim !== 'publisher').sort((a, b) => Number(a) - Number(b));

describe('a replica', () => {
  it('acquires every claim when alone and publishes its address', async () => {
    const a = join('a');
    await idle();
    expect(a.own.size).toBe(CLAIMS.length);
    expect(a.membership.safeUntilMs).toBeGreaterThan(clock.nowMs());
    await idle();
    const cluster = a.cluster();
    expect(cluster?.holders.size).toBe(CLAIMS.length);
    expect(cluster?.members.get('a')?.address).toBe('a:1');
    for (const [claim, epoch] of a.own)
      expect(cluster?.holders.get(claim)).toMatchObject({ replica: 'a', epoch });
  });

  it('gets its shards after joining, once the others release them', async () => {
    const a = join('a');
    await idle();
    expect(a.own.size).toBe(CLAIMS.length);
    const b = join('b');
    const moved = shardsFor('b', ['a', 'b']);
    await settled();
    expect(b.own.size).toBe(moved.length);
    expect(shardsOf(b)).toEqual(moved);
    expect(a.events.toSorted()).toEqual(moved.map((shard) => `released ${shard}`).toSorted());
    expect(a.own.has('publisher')).toBe(true);
  });

  it('marks its member entry with `spreads`, without which a replica of 0.7 leases no shares', async () => {
    const store = createMemoryStore(clock, keys);
    join('a', store);
    await idle();
    const { entries } = await store.read(memberKey('a'));
    expect(entries.map(({ value }) => JSON.parse(value))).toMatchObject([{ spreads: true }]);
  });

  it('releases all its claims when it leaves, and the others take them over immediately', async () => {
    const a = join('a');
    const b = join('b');
    await idle();
    expect(a.own.size + b.own.size).toBe(CLAIMS.length);
    await a.membership.leave();
    stops.shift();
    expect(a.own.size).toBe(0);
    await settled();
    expect(b.own.size).toBe(CLAIMS.length);
  });

  it('loses all claims when its store lease expires, and rejoins with higher epochs', async () => {
    const a = join('a');
    await idle();
    expect(a.own.size).toBe(CLAIMS.length);
    const before = new Map(a.own);
    const lease = a.cluster()?.members.get('a')?.lease ?? '';
    keys.endLease(lease);
    expect(a.own.size).toBe(0);
    expect(a.events.length).toBe(CLAIMS.length);
    await idle();
    expect(a.own.size).toBe(CLAIMS.length);
    for (const [claim, epoch] of a.own) expect(epoch).toBeGreaterThan(before.get(claim) ?? 0);
  });

  it('reacquires a claim that was deleted manually', async () => {
    const a = join('a');
    await idle();
    expect(a.own.size).toBe(CLAIMS.length);
    const epoch = a.own.get(7) ?? 0;
    keys.write([], [{ kind: 'delete', key: claimKey(7) }]);
    await idle();
    expect(a.own.get(7)).toBeGreaterThan(epoch);
    expect(a.events).toEqual(['lost 7']);
  });

  it('claims nothing while another replica has its name', async () => {
    const a = join('a');
    await idle();
    expect(a.own.size).toBe(CLAIMS.length);
    const impostor = join('a');
    await idle();
    expect(impostor.cluster()).toBeDefined();
    expect(impostor.membership.isListed).toBe(false);
    keys.write([], [{ kind: 'delete', key: claimKey(7) }]);
    await idle();
    expect(a.events).toEqual(['lost 7']);
    expect(a.own.has(7)).toBe(true);
    expect(impostor.own.size).toBe(0);
  });

  it('tries every claim when it sees no other members, but gets none that another replica holds', async () => {
    const a = join('a');
    await idle();
    expect(a.own.size).toBe(CLAIMS.length);
    const store = createMemoryStore(clock, keys);
    const tried = new Set<string>();
    const blind: Store = {
      ...store,
      get health() {
        return store.health;
      },
      write: (conditions, changes) => {
        for (const { key } of changes) tried.add(key);
        return store.write(conditions, changes);
      },
      watch: (prefix, changed) =>
        store.watch(prefix, ({ revision, entries }) =>
          changed({ revision, entries: entries.filter(({ key }) => key === memberKey('b')) }),
        ),
    };
    const b = join('b', blind);
    await idle();
    expect(tried.size).toBeGreaterThan(CLAIMS.length);
    expect([b.own.size, a.own.size, a.events]).toEqual([0, CLAIMS.length, []]);
  });

  it('registers again when its member key is deleted manually', async () => {
    const a = join('a');
    await idle();
    expect(a.own.size).toBe(CLAIMS.length);
    keys.write([], [{ kind: 'delete', key: memberKey('a') }]);
    const { revision } = keys.read('');
    await idle();
    expect(a.cluster()?.revision).toBeGreaterThan(revision);
    expect(a.cluster()?.members.has('a')).toBe(true);
    expect(a.membership.isListed).toBe(true);
    expect(shardsOf(a).length).toBe(SHARDS);
  });
});
