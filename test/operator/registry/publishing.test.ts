import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { AUDIT_PREFIX, readEntry } from '../../../operator/registry/registry-layout.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld, type WorldReplica } from '../control-world.ts';

useVirtualTime();

let world: ControlWorld;
beforeEach(() => {
  world = new ControlWorld();
});
afterEach(() => world.close());

const allow = (calls: number): string =>
  policyOf([`{name: calls, unit: Requests, rates: [{limit: ${calls}, window: 1s}]}`]);

const entries = () => world.keys.read(AUDIT_PREFIX).entries.map(({ value }) => readEntry(value));

/** Waits until the replica reports this directory state and revision. */
async function become(replica: WorldReplica, directory: string, revision: number): Promise<void> {
  await idle();
  expect(await replica.view()).toMatchObject({ directory, policies: { revision } });
}

describe('policies loaded from a folder', () => {
  it('are activated on first load and after edits, with the author recorded', async () => {
    const replica = await world.start(allow(1));
    await become(replica, 'in-force', 1);
    replica.edit(allow(2));
    await become(replica, 'in-force', 2);
    expect(entries()).toMatchObject([
      { revision: 1, by: 'tester' },
      { revision: 2, by: 'tester' },
    ]);
  });

  it('converge on the last of two rapid edits', async () => {
    const [replica, other] = [await world.start(allow(1)), await world.start(allow(1))];
    await become(other, 'in-force', 1);
    replica.edit(allow(2));
    replica.edit(allow(3));
    await idle();
    const view = await replica.view();
    expect(view.directory).toBe('in-force');
    expect(view.policies?.revision).not.toBe(1);
    expect(JSON.stringify(world.keys.read('').entries)).toContain('limit\\":3');
  });

  it("are reported as inactive while another replica's different policies are active", async () => {
    const first = await world.start(allow(1));
    await become(first, 'in-force', 1);
    const second = await world.start(allow(2));
    await become(second, 'differs', 1);
    const ready = await fetch(`http://127.0.0.1:${second.healthPort}/readyz`);
    expect(await ready.text()).toContain("this replica's policy source is NOT active");
    // A crash does not activate them either.
    await first.close();
    await idle();
    expect((await second.view()).publisher).toBe(second.name);
    await become(second, 'differs', 1);
    expect(entries().length).toBe(1);
    second.edit(allow(3));
    await become(second, 'in-force', 2);
  });

  it('become active once every replica has them, even if edited while the replicas were stopped', async () => {
    const [first, second] = [await world.start(allow(1)), await world.start(allow(1))];
    await become(second, 'in-force', 1);
    await second.close();
    const changed = await world.start(allow(2));
    await become(changed, 'differs', 1);
    await first.close();
    await become(await world.start(allow(2)), 'in-force', 2);
  });

  it('become active after an edit on another replica once the publisher has the same edit', async () => {
    const [publisher, other] = [await world.start(allow(1)), await world.start(allow(1))];
    await become(other, 'in-force', 1);
    other.edit(allow(2));
    await become(other, 'differs', 1);
    publisher.edit(allow(2));
    await become(other, 'in-force', 2);
  });
});
