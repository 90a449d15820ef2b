// What happens to calls while the owners of their shared limits are unavailable.

import { describe, expect, it } from 'vitest';
import { parsePrometheusText } from '../../lib/runtime/prometheus-text.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { type Governed, policyOf } from '../governed.ts';
import { call, callMany, readiness, startControlled, startScripted } from './controlled.ts';
import type { ScriptedControl } from './scripted-control.ts';

const clock = useVirtualTime();

const THREE = '{name: all, unit: Requests, rates: [{limit: 3, window: 744h}], onLimit: {action: Deny}}';
/** A strict window has no fallback allowance. */
const STRICT = THREE.replace('744h', '744h, strict: true');
const BUDGET = '{name: money, unit: USD, budget: {limit: 5, period: Month}}';

/** The ways in which an owner can become unavailable. */
const LOSSES: readonly (readonly [string, (control: ScriptedControl) => unknown])[] = [
  ['is down', (control) => control.close()],
  ['is unresponsive', (control) => Object.assign(control, { isFrozen: true })],
  ['has lost its shards', (control) => control.disown()],
];

/** Reads the limits that have no owner from the metrics. */
async function ownerless(sidecar: Governed): Promise<readonly (readonly unknown[])[]> {
  const family = parsePrometheusText(await sidecar.metrics()).get('flyball_ownerless_limits');
  return (family?.samples ?? []).map(({ labels, value }) => [labels.limit, labels.calls, value]);
}

describe.each(LOSSES)('while the owner %s', (_loss, lose) => {
  it.each(['Closed', 'Share'])(
    'failureMode %s denies calls after 2 s with a retry time, and the pod stays ready',
    async (mode) => {
      const control = await startScripted(policyOf([STRICT], `  failureMode: ${mode}\n`));
      const sidecar = await startControlled([control.address]);
      expect((await call(sidecar)).status).toBe(200);
      lose(control);
      const startMs = clock.nowMs();
      const { status, headers } = await call(sidecar);
      const tookMs = clock.nowMs() - startMs;
      expect([status, headers.get('flyball-reason')]).toEqual([503, 'OWNER_MISSING']);
      expect(['1', '2', '3', '4', '5']).toContain(headers.get('retry-after'));
      expect(tookMs).toBe(2_000);
      expect(await ownerless(sidecar)).toEqual([['all', 'refused', 1]]);
      expect(await readiness(sidecar)).toMatchObject({
        status: 200,
        details: {
          'shared limits': 'No owner is available for test/all: calls under these limits are denied.',
        },
      });
    },
  );

  it('failureMode Closed denies a call that its fallback allowance does not cover', async () => {
    const control = await startScripted(policyOf([THREE], '  failureMode: Closed\n'));
    const sidecar = await startControlled([control.address]);
    expect((await call(sidecar)).status).toBe(200);
    lose(control);
    const { status, headers } = await call(sidecar);
    expect([status, headers.get('flyball-reason')]).toEqual([503, 'OWNER_MISSING']);
    expect(await ownerless(sidecar)).toEqual([['all', 'part', 1]]);
  });

  it('failureMode Open lets the sidecar enforce the full limit locally', async () => {
    const control = await startScripted(policyOf([THREE], '  failureMode: Open\n'));
    const sidecar = await startControlled([control.address]);
    expect((await call(sidecar)).status).toBe(200);
    lose(control);
    expect(await callMany(sidecar, 5)).toEqual([200, 200, 429, 429, 429]);
    expect(await ownerless(sidecar)).toEqual([['all', 'unshared', 1]]);
    expect(await readiness(sidecar)).toMatchObject({
      status: 200,
      details: {
        'shared limits': 'No owner is available for test/all: this sidecar enforces these limits locally.',
      },
    });
  });
});

describe('without an owner', () => {
  it("a budget without a share fails closed regardless of the policy's failureMode", async () => {
    const control = await startScripted(policyOf([BUDGET], '  failureMode: Open\n'));
    const sidecar = await startControlled([control.address]);
    await control.close();
    expect((await call(sidecar)).status).toBe(503);
  });

  it('a limit in Shadow mode denies no calls', async () => {
    const control = await startScripted(policyOf([THREE, BUDGET], '  mode: Shadow\n'));
    const sidecar = await startControlled([control.address]);
    await control.close();
    expect(await callMany(sidecar, 5)).toEqual([200, 200, 200, 200, 200]);
  });

  it('local limits keep working', async () => {
    const own =
      '{name: own, per: [session], unit: Requests, rates: [{limit: 3, window: 744h}], onLimit: {action: Deny}}';
    const control = await startScripted(policyOf([own]));
    const sidecar = await startControlled([control.address]);
    await control.close();
    expect(await callMany(sidecar, 5)).toEqual([200, 200, 200, 429, 429]);
    await idle();
    const ready = await readiness(sidecar);
    expect(ready.status).toBe(200);
    expect(ready.details.control).toBe(
      'No control replica is connected: the current policies remain active.',
    );
  });

  it('the decision record shows how long the call waited for an owner', async () => {
    const control = await startScripted(policyOf([THREE]));
    const sidecar = await startControlled([control.address]);
    await control.close();
    const { headers } = await call(sidecar);
    const answer = await fetch(`${sidecar.url}/v1/decisions/${headers.get('flyball-decision')}`);
    const { decision } = (await answer.json()) as { decision: { heldMs: number; askedMs: number } };
    expect(decision.heldMs).toBe(0);
    expect(decision.askedMs).toBeGreaterThan(1_900);
  });
});

describe('an owner that recovers', () => {
  it('receives reserve requests again, and still counts its earlier grants', async () => {
    const control = await startScripted(policyOf([THREE], '  failureMode: Open\n'));
    const sidecar = await startControlled([control.address]);
    expect(await callMany(sidecar, 2)).toEqual([200, 200]);
    control.isFrozen = true;
    expect((await call(sidecar)).status).toBe(200);
    control.isFrozen = false;
    await settled();
    expect((await readiness(sidecar)).details['shared limits']).toMatch(
      /^No owner of a shared limit is known to be unavailable/,
    );
    expect(await callMany(sidecar, 2)).toEqual([200, 429]);
  });
});
