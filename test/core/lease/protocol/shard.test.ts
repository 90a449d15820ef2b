import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { preferredOwner, SHARDS } from '../../../../core/lease/protocol/shard.ts';

const EVERY = Array.from({ length: SHARDS }, (_, shard) => shard);
const names = fc.uniqueArray(fc.stringMatching(/^[a-z0-9.:-]{1,20}$/), { minLength: 1, maxLength: 8 });

function ownersOf(members: readonly string[]): (string | undefined)[] {
  return EVERY.map((shard) => preferredOwner(shard, members));
}

describe('the preferred owner of a shard', () => {
  it('is undefined if there is no member', () => {
    expect(preferredOwner(0, [])).toBeUndefined();
  });

  it('does not depend on the order of the members', async () => {
    await fc.assert(
      fc.property(names, (members) => {
        expect(ownersOf([...members].reverse())).toEqual(ownersOf(members));
      }),
    );
  });

  it('changes only when a newly joined member takes over the shard', async () => {
    await fc.assert(
      fc.property(names, fc.stringMatching(/^[A-Z]{1,20}$/), (members, newcomer) => {
        const before = ownersOf(members);
        ownersOf([...members, newcomer]).forEach((owner, shard) => {
          expect([before[shard], newcomer]).toContain(owner);
        });
      }),
    );
  });

  it.each([
    ['r1', 'r2', 'r3'],
    ['host1:15584', 'host2:15584', 'host3:15584'],
    ['control-0', 'control-1', 'control-2'],
  ])('is spread about evenly across %s, %s and %s', (...members) => {
    const owners = ownersOf(members);
    for (const member of members) {
      const share = owners.filter((owner) => owner === member).length / SHARDS;
      expect(share).toBeGreaterThan(0.2);
      expect(share).toBeLessThan(0.5);
    }
  });
});
