import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { connectWindowMs } from '../../lib/wire/fleet-pace.ts';
import { readPolicies } from '../../lib/wire/policies-message.ts';
import { registerPrefix } from '../../operator/sidecars/register-layout.ts';
import type { Store } from '../../operator/store/store.ts';
import { startControlled } from '../sidecar/control/controlled.ts';
import { policyOf } from '../sidecar/governed.ts';
import { advance, idle, settled, useVirtualTime } from '../time/virtual-time.ts';
import { ControlWorld } from './control-world.ts';
import { ControlClient } from './sidecars/control-client.ts';
import { sidecarOf } from './sidecars/sample-sidecar.ts';
import { createMemoryStore } from './store/memory-store.ts';

const clock = useVirtualTime();

let world: ControlWorld;
let clients: ControlClient[];
beforeEach(() => {
  world = new ControlWorld();
  clients = [];
});
afterEach(async () => {
  for (const client of clients) client.close();
  await world.close();
});

function connect(address: string): ControlClient {
  const client = new ControlClient(address);
  clients.push(client);
  return client;
}

const POLICY = policyOf(['{name: calls, unit: Requests, rates: [{limit: 100, window: 1s}]}']);

describe('a replica', () => {
  it('sends a sidecar its name, the stops, the active policies and the shard owners', async () => {
    const { address, name } = await world.start(POLICY);
    const sidecar = connect(address);
    sidecar.hello();
    const owners = await sidecar.hear('owners', ({ shards }) => shards.length === 64);
    expect(owners.replicas).toMatchObject([{ name, address }]);
    expect(sidecar.heard.map(({ case: kind }) => kind).slice(0, 4)).toEqual([
      'welcome',
      'stops',
      'policies',
      'owners',
    ]);
    const { revision, documents } = readPolicies(await sidecar.hear('policies'));
    expect(revision).toBe(1);
    expect(documents.map((document) => JSON.parse(document).metadata.name)).toEqual(['test']);
  });

  it('sends no policies to an up-to-date sidecar, and all policies to a sidecar from another registry', async () => {
    const { address } = await world.start(POLICY);
    const first = connect(address);
    first.hello();
    const { revision } = await first.hear('policies');
    const { lineage } = await first.hear('welcome');
    const [same, foreign] = [connect(address), connect(address)];
    same.hello({ instance: 'same', lineage, revision });
    foreign.hello({ instance: 'foreign', lineage: 'another', revision });
    await foreign.hear('policies');
    await same.hear('owners');
    expect(same.heard.map(({ case: kind }) => kind)).not.toContain('policies');
  });

  it('tracks which policies sidecars enforce and which sidecars have left', async () => {
    const replica = await world.start(POLICY);
    const sidecar = connect(replica.address);
    sidecar.hello({ name: 'pod-7' });
    const { revision } = await sidecar.hear('policies');
    sidecar.say({ case: 'policiesApplied', value: { revision, problem: '' } });
    await advance(100);
    expect((await replica.view()).sidecars[0]?.revision).toBe(Number(revision));
    expect((await replica.view()).sidecars).toMatchObject([{ name: 'pod-7', agent: 'coder', problem: '' }]);
    replica.edit(policyOf(['{name: other, unit: Requests, rates: [{limit: 1, window: 1s}]}']));
    await sidecar.hear('policies', (newer) => newer.revision > revision);
    const problem = 'this version does not know it';
    sidecar.say({ case: 'policiesApplied', value: { revision: revision + 1n, problem } });
    await idle();
    expect((await replica.view()).sidecars[0]?.problem).toBe(problem);
    sidecar.close();
    await idle();
    expect(await replica.view()).toMatchObject({
      sidecars: [],
      missing: [{ name: 'pod-7' }],
    });
  });

  it('does not report a sidecar as missing after a graceful shutdown, even if it sent no requests', async () => {
    const replicas = [await world.start(POLICY), await world.start(POLICY)] as const;
    const views = () => Promise.all(replicas.map(({ view }) => view()));
    await idle();
    expect(new Set((await replicas[0].view()).shards.map(({ owner }) => owner)).size).toBe(2);
    const sidecar = await startControlled([replicas[0].address]);
    await advance(1_100);
    expect(await views()).toMatchObject([{ sidecars: [{}] }, { sidecars: [{}] }]);
    await sidecar.close();
    await idle();
    const left = await views();
    expect(left.flatMap(({ sidecars }) => sidecars)).toEqual([]);
    expect(left.flatMap(({ missing }) => missing)).toEqual([]);
  });

  it('announces the size of a large fleet, and becomes ready only once that has had time to connect', async () => {
    const fleet = Array.from({ length: 400 }, (_, at) => sidecarOf(`pod-${at}`));
    const put = { kind: 'put', key: `${registerPrefix('old')}00`, value: JSON.stringify(fleet) } as const;
    await createMemoryStore(clock, world.keys).write([], [put]);
    const first = await world.start(POLICY);
    const sidecar = connect(first.address);
    sidecar.hello();
    await sidecar.hear('owners', ({ shards, sidecars }) => shards.length === 64 && sidecars >= 400);
    const { healthPort } = await world.start(POLICY);
    const readyz = () => fetch(`http://127.0.0.1:${healthPort}/readyz`);
    await idle();
    expect(await (await readyz()).text()).toContain('waiting for the sidecars to connect');
    await advance(connectWindowMs(400) - 1);
    expect((await readyz()).ok).toBe(false);
    await settled();
    expect((await readyz()).ok).toBe(true);
  });

  it('accepts no reports from a sidecar until it is registered in the store', async () => {
    const store = createMemoryStore(clock, world.keys);
    let register = (): void => undefined;
    const isAllowed = new Promise<void>((resolve) => {
      register = resolve;
    });
    const slow: Store = {
      ...store,
      get health() {
        return store.health;
      },
      write: async (conditions, changes) => {
        if (changes.some(({ key }) => key.includes('/agents/'))) await isAllowed;
        return store.write(conditions, changes);
      },
    };
    const { address } = await world.start(POLICY, { store: slow });
    const sidecar = connect(address);
    sidecar.hello();
    await sidecar.hear('owners', ({ shards }) => shards.length === 64);
    sidecar.say({ case: 'report', value: { seq: 1n } });
    // A sidecar that connects later receives the owners later, too.
    const later = connect(address);
    later.hello({ instance: 'later' });
    await later.hear('owners');
    expect(sidecar.heard.map(({ case: kind }) => kind)).not.toContain('reply');
    register();
    await sidecar.hear('reply');
  });
});
