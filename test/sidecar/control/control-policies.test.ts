import { describe, expect, it } from 'vitest';
import { ControlPolicies } from '../../../sidecar/control/control-policies.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { policyOf } from '../governed.ts';
import { call, readiness, startControlled, startScripted } from './controlled.ts';

useVirtualTime();

const OPEN = policyOf(['{name: l, unit: Requests, rates: [{limit: 9, window: 744h}]}']);
const SHUT = policyOf(['{name: l, unit: Requests, rates: [{limit: 0, window: 744h}]}']);

/** Sample documents, named by their expected outcome. */
const GOOD = JSON.stringify({
  apiVersion: 'flyball.dev/v1alpha1',
  kind: 'RateLimitPolicy',
  metadata: { name: 'p' },
  spec: { restrictedTools: ['rm'] },
});

function follow() {
  const taken: string[] = [];
  const policies = new ControlPolicies(function* (load, revision) {
    yield* [];
    taken.push(`${load.kind} ${revision}`);
  });
  return { policies, taken };
}

describe('policies from the control plane', () => {
  it('are never rolled back, in whatever order replicas send them', async () => {
    const { policies, taken } = follow();
    const answers = [];
    for (const revision of [4, 4, 3, 7, 4])
      answers.push(await policies.applyRevision({ revision, documents: [GOOD] }));
    expect(taken).toEqual(['loaded 4', 'loaded 7']);
    expect(answers.map(({ revision }) => revision)).toEqual([4, 4, 4, 7, 7]);
  });

  it('are parsed without blocking other work, and superseded revisions are skipped', async () => {
    const { policies, taken } = follow();
    const documents = Array.from({ length: 500 }, (_, i) => GOOD.replace('"p"', `"p${i}"`));
    setImmediate(() => taken.push('a call'));
    const answers = await Promise.all(
      [1, 2, 3].map((revision) => policies.applyRevision({ revision, documents })),
    );
    expect(taken).toEqual(['a call', 'loaded 1', 'loaded 3']);
    expect(answers.at(-1)).toEqual({ revision: 3, problem: '' });
  });

  it.each([
    ['invalid JSON', '{', 'revision 2, document 2: '],
    ['not a policy', '{"kind": "Pod"}', 'revision 2, document 2: '],
  ])(
    'are applied except for an unusable document (%s), which is reported to the control plane',
    async (_, broken, why) => {
      const { policies, taken } = follow();
      await policies.applyRevision({ revision: 1, documents: [GOOD] });
      const { revision, problem } = await policies.applyRevision({ revision: 2, documents: [GOOD, broken] });
      expect([taken, revision]).toEqual([['loaded 1', 'loaded 2'], 2]);
      expect(problem).toContain(why);
    },
  );
});

describe('a sidecar with a control plane', () => {
  it('denies every call, with an explanation, until policies arrive', async () => {
    const control = await startScripted('');
    const sidecar = await startControlled([control.address]);
    const { status, headers } = await call(sidecar);
    expect([status, headers.get('flyball-reason')]).toEqual([503, 'POLICIES_MISSING']);
    expect(await readiness(sidecar)).toMatchObject({
      status: 503,
      details: { policies: 'No policies have been received yet.' },
    });
    await control.publish(OPEN);
    await idle();
    expect((await call(sidecar)).status).toBe(200);
    expect((await readiness(sidecar)).status).toBe(200);
  });

  it('acknowledges active policies and reports unusable ones', async () => {
    const control = await startScripted(OPEN);
    const sidecar = await startControlled([control.address]);
    control.send(['{}']);
    await idle();
    const applied = control.applied.map(({ revision, problem }) => [Number(revision), problem !== '']);
    expect(applied).toHaveLength(2);
    expect(applied).toEqual([
      [1, false],
      [2, true],
    ]);
    expect((await call(sidecar)).status).toBe(200);
  });

  it('keeps its policies and reports the mismatch when it connects to a control plane with a different policy registry', async () => {
    const control = await startScripted(OPEN);
    const sidecar = await startControlled([control.address]);
    control.lineage = 'restored';
    await control.publish(OPEN);
    control.cut();
    await settled();
    const ready = await readiness(sidecar);
    expect(ready.status).toBe(200);
    expect(ready.details.control).toContain('another registry');
    await control.publish(SHUT);
    // The previous policy is still active, but its limit has no owner.
    expect((await call(sidecar)).headers.get('flyball-reason')).toBe('OWNER_MISSING');
    expect(await sidecar.metrics()).toContain('flyball_control_replicas{state="foreign"} 1');
  });
});
