import { expect, it } from 'vitest';
import { toControlView } from '../../operator/control-view.ts';
import { type ReplicaState, toReadiness } from '../../operator/replica-state.ts';

const STATE: ReplicaState = {
  replica: 'a',
  nowMs: 12_000,
  store: { kind: 'well' },
  isMember: true,
  isPublisher: false,
  registry: undefined,
  source: 'unknown',
  cluster: undefined,
  shards: new Map(),
  isAwaitingSidecars: false,
  outdated: [],
  delay: { standingMs: { replica: 0, sidecars: 0 }, overload: undefined },
  sidecars: [],
  missing: [],
};

it.each([
  [
    'etcd is unavailable',
    { store: { kind: 'silent', sinceMs: 0 }, isMember: false },
    'not visible to the other replicas while etcd is unavailable',
  ],
  [
    'its name is taken',
    { isMember: false },
    'not registered in etcd: if this persists, check whether another replica is named a',
  ],
  ['the replica is healthy', {}, 'visible to the other replicas'],
] as const)('/readyz reports when %s', (_case, given, detail) => {
  const checks = toReadiness({ ...STATE, ...given });
  expect(checks.find(({ name }) => name === 'replica')?.detail).toBe(detail);
  const isAway = 'store' in given;
  expect(checks.find(({ name }) => name === 'etcd')).toEqual({
    name: 'etcd',
    ok: !isAway,
    detail: isAway
      ? 'etcd has been unavailable for 12 s: sidecars use their fallback allowances until it recovers'
      : 'etcd is available',
  });
});

it.each([
  [{}, 1, ['serving'], undefined],
  [{ store: { kind: 'silent', sinceMs: 2_000 }, isMember: false }, 0, [undefined], 10_000],
] as const)(
  'a replica keeps its shards only as long as its lease is valid: %j',
  (given, kept, states, silentMs) => {
    const holders = new Map([[7, { replica: 'a', lease: '1', epoch: 1 }]]);
    const cluster = { revision: 1, members: new Map(), holders };
    const state: ReplicaState = { ...STATE, cluster, shards: new Map([[7, 'serving']]), ...given };
    expect(toReadiness(state).find(({ name }) => name === 'shards')?.detail).toBe(
      `this replica owns ${kept} of 64 shards of shared limits`,
    );
    const { shards, storeSilentMs } = toControlView(state);
    expect([shards.map((shard) => shard.state), storeSilentMs]).toEqual([states, silentMs]);
  },
);
