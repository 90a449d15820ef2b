import { expect, it } from 'vitest';
import { SHARDS } from '../../../../core/lease/protocol/shard.ts';
import {
  OWNERLESS_AFTER_MS,
  OwnerlessShards,
  type Ownerships,
} from '../../../../operator/kube/status/start-status.ts';
import { ownedBut } from '../sample-ownerships.ts';

it.each<[string, Ownerships, number]>([
  ['no replica has claimed it', ownedBut(7), 1],
  ['its usage cannot be read', { ...ownedBut(), shards: new Map([[7, 'broken']]) }, 1],
  ['etcd is unavailable', { ...ownedBut(), isMember: false }, SHARDS],
])(
  'when %s, a shard is reported as ownerless after ten seconds and until it is served again',
  (_why, state, count) => {
    const shards = new OwnerlessShards();
    const at = (nowMs: number, seen = state): number => shards.find({ ...seen, nowMs }).size;
    expect([at(0), at(OWNERLESS_AFTER_MS - 1), at(OWNERLESS_AFTER_MS)]).toEqual([0, 0, count]);
    expect([at(20_000, ownedBut()), at(21_000)]).toEqual([0, 0]);
  },
);
