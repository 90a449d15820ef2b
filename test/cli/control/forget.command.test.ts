// `flyball forget` against real replicas.

import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { createClock } from '../../../lib/runtime/clock.ts';
import { readRegisters } from '../../../operator/sidecars/register-layout.ts';
import { ControlWorld, type WorldReplica } from '../../operator/control-world.ts';
import { ControlClient } from '../../operator/sidecars/control-client.ts';
import { createMemoryStore } from '../../operator/store/memory-store.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { flyball } from '../flyball.ts';

const world = new ControlWorld();
const store = createMemoryStore(createClock(), world.keys);
let replica: WorldReplica;
beforeAll(async () => {
  replica = await world.start(policyOf(['{name: slots, unit: Concurrency, max: 1}']));
});
afterAll(() => world.close());

const forget = (...words: readonly string[]) =>
  flyball(['forget', ...words, '--control', `http://127.0.0.1:${replica.healthPort}`]);

/** Resolves once the replica has registered the sidecar. */
async function connect(name: string, instance: string, place = ''): Promise<ControlClient> {
  const client = new ControlClient(replica.address);
  onTestFinished(() => client.close());
  client.hello({ name, instance, place });
  await until(
    () => readRegisters(store),
    (registers) => registers.some(([, sidecars]) => sidecars.some((each) => each.instance === instance)),
  );
  return client;
}

/** Resolves once the replica reports the sidecar as missing. */
async function disconnect(client: ControlClient, name: string): Promise<void> {
  client.close();
  await until(replica.view, ({ missing }) => missing.some((each) => each.name === name));
}

describe('flyball forget', () => {
  it('refuses to forget a connected sidecar, and forgets a disconnected one with a warning', async () => {
    const client = await connect('worker', 'run-1');
    const refused = await until(
      () => forget('default/worker'),
      ({ err }) => !err.includes('not found on any replica'),
    );
    expect([refused.code, refused.out]).toEqual([1, '']);
    expect(refused.err).toContain('default/worker is still connected to replica-1, so nothing was released');
    await disconnect(client, 'worker');
    const { code, out, err } = await until(
      () => forget('default/worker'),
      (end) => end.code === 0,
    );
    expect(code).toBe(0);
    expect(out).toMatch(
      /^Forgot default\/worker and released .* budget shares count as spent.* budget history/s,
    );
    expect(err).toContain(
      'if the sidecar is only disconnected, stop it: it can continue to use its allowances and slots',
    );
    expect((await replica.view()).missing).toEqual([]);
  });

  it('lists the instances for an ambiguous name and accepts a specific instance', async () => {
    await disconnect(await connect('twin', 'run-2', 'boot-7 net:[1]'), 'twin');
    await connect('twin', 'run-3');
    // Polls with an instance that does not exist: while only run-2 is stored, the bare name would forget it.
    const unknown = await until(
      () => forget('default/twin', '--instance', 'run-4'),
      (end) => end.out.includes(' ago') && end.out.includes('run-3'),
    );
    expect(unknown.err).toContain('instance run-4 of sidecar default/twin not found');
    const { code, out, err } = await forget('default/twin');
    expect([code, err]).toEqual([
      1,
      'flyball forget: 2 sidecars are named default/twin. Choose one with --instance ID\n',
    ]);
    expect(out).toMatch(/^instance +agent +last seen +boot id and network\n/);
    expect(out).toMatch(/^run-2 +coder +\d+ s ago +boot-7 net:\[1\]$/m);
    expect(out).toMatch(/^run-3 +coder +now +unknown$/m);
    expect((await forget('default/twin', '--instance', 'run-2')).code).toBe(0);
  });

  it('reports an error for a sidecar that is unknown to every replica', async () => {
    const { code, out, err } = await forget('default/nobody');
    expect([code, out]).toEqual([1, '']);
    expect(err).toContain('sidecar default/nobody not found on any replica');
  });

  it.each([
    [
      ['worker', '--control', 'http://127.0.0.1:1'],
      2,
      'missing argument NAMESPACE/NAME: specify the sidecar',
    ],
    [['default/a', 'default/b', '--control', 'http://127.0.0.1:1'], 2, 'unexpected argument "default/b"'],
    [['default/a'], 2, 'pass --control URL, such as http://127.0.0.1:15592'],
  ])('reports an error for %j', async (words, code, sentence) => {
    const end = await flyball(['forget', ...words]);
    expect([end.code, end.out]).toEqual([code, '']);
    expect(end.err).toContain(sentence);
  });

  it('explains which address to pass when no replica responds', async () => {
    const { code, err } = await flyball(['forget', 'default/a', '--control', `http://${replica.address}`]);
    expect(code).toBe(125);
    expect(err).toContain(
      `responded at http://${replica.address}; check that it is running, and use its --health address`,
    );
  });
});
