import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { CONNECT_JITTER_MS } from '../../../../lib/wire/fleet-pace.ts';
import { createChoices } from '../../../../scripts/corpus/random.ts';
import { backoffMs } from '../../../../sidecar/control/link/replica-link.ts';
import { controlUrls } from '../../../../sidecar/settings/control-addresses.ts';
import { ControlWorld } from '../../../operator/control-world.ts';
import { SILENT } from '../../../silent-log.ts';
import { advance, idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { policyOf } from '../../governed.ts';
import { call, readiness, startControlled, startScripted } from '../controlled.ts';

useVirtualTime();

const POLICY = policyOf(['{name: l, unit: Requests, rates: [{limit: 9, window: 1s}]}']);

describe('a sidecar', () => {
  it('discovers all replicas from the one replica that is configured', async () => {
    const world = new ControlWorld();
    onTestFinished(() => world.close());
    const { address } = await world.start(POLICY);
    const sidecar = await startControlled([address]);
    await world.start(POLICY);
    await advance(1_100);
    expect((await readiness(sidecar)).details.control).toBe('2 of 2 control replicas are connected.');
  });

  it('of a large fleet connects to a new replica late, unless that replica owns a shard', async () => {
    const [first, owner, spare] = [
      await startScripted(POLICY, 'a'),
      await startScripted(POLICY, 'b'),
      await startScripted(POLICY, 'c'),
    ];
    // This is the sidecar's position in the connect window.
    const random = vi.spyOn(Math, 'random').mockReturnValue(0.5);
    await startControlled([first.address]);
    random.mockRestore();
    first.announce([spare, owner], 20_000, { 0: owner });
    await advance(CONNECT_JITTER_MS);
    expect(owner.streams).toBeGreaterThan(0);
    expect(spare.hellos).toEqual([]);
    first.announce([spare, owner], 20_000, { 0: owner, 1: spare });
    await advance(CONNECT_JITTER_MS);
    expect(spare.streams).toBeGreaterThan(0);
  });

  it('keeps one stream to a replica that has two addresses', async () => {
    const control = await startScripted(POLICY);
    const alias = control.address.replace('127.0.0.1', 'localhost');
    const sidecar = await startControlled([alias, control.address]);
    await idle();
    expect([control.hellos.length, control.streams]).toEqual([2, 1]);
    const { details } = await readiness(sidecar);
    expect(details.control).toBe('1 of 1 control replicas are connected.');
  });
});

describe('a replica that is older than version 0.7', () => {
  it('gives a new sidecar no policies, and is reported once, until it is upgraded', async () => {
    const control = await startScripted(POLICY);
    control.isOutdated = true;
    const errors: string[] = [];
    const log = { ...SILENT, error: (message: string) => void errors.push(message) };
    const sidecar = await startControlled([control.address], { log });
    await advance(60_000);
    expect((await call(sidecar)).headers.get('flyball-reason')).toBe('POLICIES_MISSING');
    expect(await readiness(sidecar)).toMatchObject({
      status: 503,
      details: {
        control: expect.stringMatching(/^1 of 1 .* older than version 0\.7.*upgrade the control plane/),
      },
    });
    expect(await sidecar.metrics()).toContain('flyball_control_replicas{state="lost"} 1');
    expect(errors.filter((message) => message.includes('older than version 0.7'))).toHaveLength(1);
    // The sidecar has not adopted the registry of the replica that it rejected.
    Object.assign(control, { isOutdated: false, lineage: 'another' });
    await advance(15_000);
    expect((await call(sidecar)).status).toBe(200);
  });

  it('does not keep a sidecar from using the other replicas', async () => {
    const [old, current] = [await startScripted(POLICY, 'a'), await startScripted(POLICY, 'b')];
    old.isOutdated = true;
    const sidecar = await startControlled([old.address, current.address]);
    await idle();
    expect([(await call(sidecar)).status, old.streams]).toEqual([200, 0]);
    expect((await readiness(sidecar)).details.control).toMatch(/^1 of 2 .* older than version 0\.7/);
  });
});

it('reports the status of shared limits as unknown until it has reached a replica', async () => {
  const sidecar = await startControlled(['127.0.0.1:1']);
  expect(await readiness(sidecar)).toMatchObject({
    status: 503,
    details: {
      control: 'No control replica is connected: see the log for the cause.',
      'shared limits': 'Shared limits are unknown until a control replica sends policies.',
    },
  });
});

describe('reconnect backoff', () => {
  it('is jittered, with an upper bound that doubles on each failure up to the maximum', () => {
    const most = (replica: 'known' | 'unknown') =>
      [1, 2, 3, 4, 5, 50].map((failures) => backoffMs(failures, 1 - 1e-9, replica));
    expect(most('known')).toEqual([999, 1_999, 3_999, 5_000, 5_000, 5_000]);
    expect(most('unknown')).toEqual([999, 1_999, 3_999, 7_999, 15_000, 15_000]);
    expect(backoffMs(3, 0.5, 'known')).toBe(2_000);
  });

  it.each([10_000, 60_000, 600_000])(
    'spreads the reconnects of 2,000 sidecars over at most 5 s after an outage of %i ms',
    (outageMs) => {
      const { between } = createChoices(1);
      const bySecond = [0, 0, 0, 0, 0];
      for (let i = 0; i < 2_000; i++) {
        let atMs = 0;
        for (let failures = 1; atMs < outageMs; failures++)
          atMs += backoffMs(failures, between(0, 999) / 1_000, 'known');
        const second = Math.floor((atMs - outageMs) / 1_000);
        bySecond[second] = (bySecond[second] ?? 0) + 1;
      }
      expect(bySecond).toHaveLength(5);
      // A perfectly even spread would be 400 reconnects per second.
      expect(Math.max(...bySecond)).toBeLessThan(600);
    },
  );
});

describe('--control', () => {
  const { parse } = controlUrls();

  it.each([
    ['https://a.example:15590', ['a.example:15590'], true],
    ['https://a.example,https://[fd00::1]:15590', ['a.example:443', '[fd00::1]:15590'], true],
    [
      'http://127.0.0.1:15590, http://localhost:1,http://[::1]:2',
      ['127.0.0.1:15590', 'localhost:1', '[::1]:2'],
      false,
    ],
  ])('accepts %s', (text, addresses, isEncrypted) => {
    expect(parse(text)).toEqual({ kind: 'valid', value: { addresses, isEncrypted } });
  });

  it.each([
    ['a.example:15590', 'is not a valid URL'],
    ['https://a.example:15590/v1', 'must not have a path'],
    ['http://10.0.0.1:15590', 'is not on this machine; use https://'],
    ['http://127.0.0.1.example:15590', 'is not on this machine'],
    ['http://127.0.0.1:15590,https://a.example:15590', 'mixes http:// and https://'],
  ])('rejects %s: %s', (text, problem) => {
    expect(parse(text)).toMatchObject({ kind: 'invalid', problem: expect.stringContaining(problem) });
  });
});
