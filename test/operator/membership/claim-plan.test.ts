import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { preferredOwner, SHARDS } from '../../../core/lease/protocol/shard.ts';
import {
  type ClaimView,
  MAX_VACANCY_MS,
  planClaims,
  SETTLED_MS,
} from '../../../operator/membership/claim-plan.ts';
import { CLAIMS, type ReplicaClaim } from '../../../operator/membership/cluster-layout.ts';

const NOW_MS = 100_000;
const LONG_AGO = 0;
const JUST_NOW = NOW_MS - SETTLED_MS + 1;

function shardsOf(name: string, members: readonly string[]): ReplicaClaim[] {
  return CLAIMS.filter((claim) => claim !== 'publisher' && preferredOwner(claim, members) === name);
}

function viewOf(view: Partial<ClaimView>): ClaimView {
  return {
    self: 'a',
    members: new Map([['a', LONG_AGO]]),
    held: new Set(),
    own: new Set(),
    owners: new Set(),
    connectWindowMs: 0,
    vacantSinceMs: undefined,
    ...view,
  };
}

const all = new Set(CLAIMS);
const two = new Map([
  ['a', LONG_AGO],
  ['b', LONG_AGO],
]);

describe('a replica', () => {
  it.each<[string, Partial<ClaimView>, readonly ReplicaClaim[], readonly ReplicaClaim[]]>([
    ['claims everything when it is the only member', {}, CLAIMS, []],
    ['counts itself as a member even if it is not listed', { members: new Map() }, CLAIMS, []],
    ['claims nothing that another replica holds', { held: all }, [], []],
    [
      'claims its own shards, and becomes the publisher if there is none',
      { members: two },
      [...shardsOf('a', ['a', 'b']), 'publisher'],
      [],
    ],
    [
      'hands a new member its shards and remains the publisher',
      { members: two, held: all, own: all },
      [],
      shardsOf('b', ['a', 'b']),
    ],
    [
      'hands nothing to a member that has only just joined',
      { members: new Map([...two, ['b', JUST_NOW]]), held: all, own: all },
      [],
      [],
    ],
    [
      'hands nothing to a member that a large fleet is still connecting to',
      { members: two, held: all, own: all, connectWindowMs: NOW_MS },
      [],
      [],
    ],
    [
      "leaves a new member's unclaimed shards for it to claim",
      { members: new Map([...two, ['b', JUST_NOW]]) },
      [...shardsOf('a', ['a', 'b']), 'publisher'],
      [],
    ],
  ])('%s', (_rule, view, take, give) => {
    expect(planClaims(viewOf(view), NOW_MS)).toEqual({ take, give });
  });
});

describe('while a large fleet connects to the new replica b', () => {
  const during = { members: new Map([...two, ['b', JUST_NOW]]), connectWindowMs: 50_000 };
  const shards = CLAIMS.filter((claim) => claim !== 'publisher');
  const held = new Set(['publisher'] as const);
  const ofB = shardsOf('b', ['a', 'b']);

  it.each<[string, Partial<ClaimView>, readonly ReplicaClaim[]]>([
    ['an owner takes all shards of a replica that left', { owners: new Set(['a']) }, shards],
    ['b takes none of them', { self: 'b', owners: new Set(['a']) }, []],
    ['b takes its shards if no member owns any', { self: 'b', owners: new Set(['gone']) }, ofB],
    [
      'b takes the shards that are left vacant',
      { self: 'b', owners: new Set(['a']), vacantSinceMs: NOW_MS - MAX_VACANCY_MS },
      ofB,
    ],
  ])('%s', (_rule, view, take) => {
    expect(planClaims(viewOf({ ...during, held, ...view }), NOW_MS).take).toEqual(take);
  });
});

describe('replicas that follow their plans', () => {
  const NAMES = ['a', 'b', 'c', 'd'];
  /** Each step runs one replica, optionally rereading the members, or adds or removes a replica. */
  const steps = fc.array(
    fc.record({
      who: fc.constantFrom(...NAMES),
      does: fc.constantFrom('look', 'look', 'stale', 'come', 'go'),
    }),
    { maxLength: 60 },
  );

  it('converge on one owner per shard once membership is stable, despite stale reads', async () => {
    await fc.assert(
      fc.property(steps, (history) => {
        const world = new ClaimWorld();
        for (const { who, does } of history) world.step(who, does);
        world.step('a', 'come');
        // One round to read the members and release shards, and one to claim them.
        for (const name of [...NAMES, ...NAMES, ...NAMES]) world.step(name, 'look');
        const members = [...world.members];
        for (let shard = 0; shard < SHARDS; shard++)
          expect(world.owners.get(shard)).toBe(preferredOwner(shard, members));
        expect(members).toContain(world.owners.get('publisher'));
      }),
    );
  });
});

/** A store of claims, and replicas whose view of it may be stale. */
class ClaimWorld {
  readonly members = new Set<string>();
  readonly owners = new Map<ReplicaClaim, string>();
  readonly #read = new Map<string, readonly string[]>();

  step(name: string, does: string): void {
    if (does === 'come') this.members.add(name);
    if (does === 'go') {
      this.members.delete(name);
      for (const [claim, owner] of this.owners) if (owner === name) this.owners.delete(claim);
    }
    if (!this.members.has(name)) return;
    if (does === 'look') this.#read.set(name, [...this.members]);
    const members = new Map((this.#read.get(name) ?? []).map((each) => [each, LONG_AGO]));
    const own = new Set([...this.owners].filter(([, owner]) => owner === name).map(([claim]) => claim));
    const view = viewOf({ self: name, members, held: new Set(this.owners.keys()), own });
    const { take, give } = planClaims(view, NOW_MS);
    for (const claim of give) this.owners.delete(claim);
    for (const claim of take) {
      expect(this.owners.has(claim)).toBe(false);
      this.owners.set(claim, name);
    }
  }
}
