import { describe, expect, it } from 'vitest';
import { listOf, mapOf } from '../../../../core/common/plain-value.ts';
import type { KeyView } from '../../../../core/view/limit-view.ts';
import { Problem } from '../../../../lib/runtime/problem.ts';
import type { Resource } from '../../../../operator/kube/api/resource.ts';
import type { PolicyResource } from '../../../../operator/kube/policies/policy-resource.ts';
import { confirmedMsOf, findUnconfirmed, ROUND_MS } from '../../../../operator/kube/status/confirmation.ts';
import {
  type ClusterView,
  type StatusCondition,
  toCondition,
  toPolicyStatus,
} from '../../../../operator/kube/status/policy-status.ts';
import { StatusConfirmer } from '../../../../operator/kube/status/status-confirmer.ts';
import { toUninstalledStatus } from '../../../../operator/kube/status/uninstalled-status.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';
import { allow, readPolicy } from '../sample-policies.ts';

const EMPTY: ClusterView = {
  policies: [],
  pods: new Map(),
  namespaceLabels: new Map(),
  ownerless: new Set(),
  warningsOf: () => ({ names: [], expired: [] }),
  revisionOf: () => 7,
};

const CORRECT = readPolicy(allow(1), toPolicyStatus(readPolicy(allow(1)), EMPTY, 0));

const toShadowCondition = (message: string): StatusCondition =>
  toCondition(CORRECT, 'WouldDeny', { status: 'True', reason: 'ShadowDenials', message }, 0);

/** Policies p0, p1, … whose statuses are correct, and an operator that confirms them. */
class World {
  readonly clock = new VirtualClock();
  readonly policies = new Map<string, PolicyResource>();
  /** The names of the policies, one for each write that was tried. */
  readonly writes: string[] = [];
  /** The percentage of each policy's limit that is used. */
  readonly used = new Map<string, number>();
  readonly rejected = new Map<string, Problem>();
  shadow: StatusCondition | undefined;
  /** The only policy that has the condition `shadow`. By default all have it. */
  inShadow: string | undefined;
  isCurrent = true;
  onUsageRead = (): void => undefined;
  confirmer = this.createConfirmer();

  constructor(count: number) {
    for (let n = 0; n < count; n++) this.policies.set(`p${n}`, { ...CORRECT, name: `p${n}`, uid: `p${n}` });
  }

  createConfirmer(): StatusConfirmer {
    const read = async () => {
      this.onUsageRead();
      const rows = [...this.used].map(([name, usedPercent]) => ({ policy: `agents/${name}`, usedPercent }));
      // The confirmer reads no other fields of a limit.
      return { limits: rows.map((row) => ({ ...row, limit: 'calls' }) as KeyView), omittedKeys: 0 };
    };
    const apply = async (_path: string, { metadata, status }: Resource): Promise<Resource> => {
      const name = String(mapOf(metadata).name);
      this.writes.push(name);
      if (this.rejected.has(name)) throw this.rejected.get(name);
      // As in server-side apply, the conditions of the other field manager stay.
      const { conditions: own, ...fields } = mapOf(status);
      const others = listOf(this.statusOf(name).conditions).filter(
        (each) => mapOf(each).type !== 'WouldDeny',
      );
      this.setStatus(name, { ...fields, conditions: [...others, ...listOf(own)] });
      return {};
    };
    const view = () => (this.isCurrent ? { ...EMPTY, policies: [...this.policies.values()] } : undefined);
    return new StatusConfirmer({
      client: { apply },
      clock: this.clock,
      fullest: { read },
      shadow: { conditionOf: ({ name }) => ((this.inShadow ?? name) === name ? this.shadow : undefined) },
      view,
    });
  }

  statusOf(name: string): Resource {
    return this.policies.get(name)?.status ?? {};
  }

  setStatus(name: string, fields: Resource): void {
    this.policies.set(name, { ...CORRECT, name, uid: name, status: { ...this.statusOf(name), ...fields } });
  }

  async run(seconds: number): Promise<void> {
    for (let passedMs = 0; passedMs < 1_000 * seconds; passedMs += ROUND_MS) {
      this.clock.advance(ROUND_MS);
      await this.confirmer.confirm().catch(() => undefined);
    }
  }

  get overdue(): readonly string[] {
    return findUnconfirmed([...this.policies.values()], this.clock.wallMs()).map(({ name }) => name);
  }
}

describe('status confirmation', () => {
  it.each([
    [1, 3],
    [40, 120],
    [6_000, 120],
  ])('for %i policies costs %i writes a minute, however their usage changes', async (count, writes) => {
    const world = new World(count);
    world.onUsageRead = () => {
      for (const name of world.policies.keys()) world.used.set(name, (world.clock.nowMs() / 200) % 100);
    };
    await world.run(60);
    expect(world.writes.length).toBe(writes);
  });

  it('writes new results of Shadow mode in the next round, and only once', async () => {
    const world = new World(1);
    await world.run(5);
    for (const message of ['1 call', '2 calls']) {
      world.shadow = toShadowCondition(message);
      await world.run(5);
      expect(world.statusOf('p0').conditions).toContainEqual(world.shadow);
    }
    await world.run(15);
    expect(world.writes).toHaveLength(3);
  });

  it('reaches every policy at the same cost, even while the results of Shadow mode keep changing', async () => {
    const world = new World(300);
    for (let round = 0; round < 120; round++) {
      world.shadow = toShadowCondition(`${round} calls`);
      await world.run(5);
    }
    expect([world.overdue, new Set(world.writes).size, world.writes.length]).toEqual([[], 300, 1_200]);
  });

  it("shows a new result of Shadow mode without waiting for the policy's turn", async () => {
    const world = new World(300);
    await world.run(150);
    const last = world.writes.at(-1) ?? '';
    [world.shadow, world.inShadow] = [toShadowCondition('1 call'), last];
    await world.run(5);
    expect(world.statusOf(last).conditions).toContainEqual(world.shadow);
  });

  it('keeps 100 policies confirmed within a minute', async () => {
    const world = new World(100);
    await world.run(300);
    const times = [...world.policies.values()].map(({ status }) => confirmedMsOf(status));
    expect(world.clock.wallMs() - Math.min(...times)).toBeLessThan(60_000);
  });

  it('reaches every policy, even while others keep changing or are rejected', async () => {
    const world = new World(300);
    await world.run(150);
    const rejected = Array.from({ length: 20 }, (_, n) => `p${n}`);
    for (const name of rejected) world.rejected.set(name, new Problem('INVALID', 'denied by a webhook'));
    world.onUsageRead = () => {
      for (let n = 0; n < 100; n++) world.used.set(`p${n}`, (world.clock.nowMs() / 200) % 100);
    };
    await world.run(900);
    expect(world.overdue.toSorted()).toEqual(rejected.toSorted());
  });

  it('reports an exhausted limit promptly, before the next scheduled confirmation of its policy', async () => {
    const world = new World(6_000);
    world.used.set('p5999', 100);
    await world.run(5);
    expect(world.statusOf('p5999').fullestLimit).toEqual({ name: 'calls', usedPercent: 100 });
  });

  it('starts with the oldest status when a new publisher takes over', async () => {
    const world = new World(20);
    await world.run(5);
    world.confirmer = world.createConfirmer();
    await world.run(5);
    expect(new Set(world.writes).size).toBe(20);
  });

  it.each<[string, Resource]>([
    ['is wrongly True', { conditions: [{ type: 'Enforced', status: 'True', reason: 'Enforced' }] }],
    ['is for another generation', toPolicyStatus({ ...CORRECT, generation: 2 }, EMPTY, 0)],
    ['was set by an uninstall', toUninstalledStatus(1, 0)],
  ])('skips a status that %s', async (_, status) => {
    const world = new World(2);
    world.setStatus('p0', status);
    await world.run(5);
    expect(world.writes).toEqual(['p1']);
  });

  it('writes nothing if the view becomes stale while usage is being read', async () => {
    const world = new World(1);
    world.onUsageRead = () => {
      world.isCurrent = false;
    };
    await world.run(30);
    expect(world.writes).toEqual([]);
  });

  it('omits the most utilized limit if usage cannot be read', async () => {
    const world = new World(1);
    world.used.set('p0', 50);
    await world.run(5);
    world.onUsageRead = () => {
      throw new Problem('EXHAUSTED', 'etcd is full');
    };
    await world.run(20);
    expect([world.writes.length, world.statusOf('p0').fullestLimit]).toEqual([2, undefined]);
  });

  it('retries in the next round if the policy changed in the meantime', async () => {
    const world = new World(1);
    world.rejected.set('p0', new Problem('CONFLICT', 'the object has been modified'));
    await world.run(10);
    expect(world.writes).toEqual(['p0', 'p0']);
  });

  it('is overdue for all policies after a minute without an operator', async () => {
    const world = new World(300);
    await world.run(150);
    world.isCurrent = false;
    await world.run(55);
    expect(world.overdue).toEqual([]);
    await world.run(10);
    expect(world.overdue.length).toBe(300);
  });
});
