// Limits are renamed while calls are in flight, and some sidecars cannot apply the new policies.

import { expect, it } from 'vitest';
import { advance, useVirtualTime } from '../../time/virtual-time.ts';
import { policyOf } from '../governed.ts';
import { call, callMany, readiness, startControlled, startScripted } from './controlled.ts';

useVirtualTime();

const limitOf = (name: string, rest = '') =>
  policyOf(
    [`{name: ${name}, unit: Requests, rates: [{limit: 50, window: 744h}], onLimit: {action: Deny}}`],
    rest,
  );

const FROM_THE_FUTURE = ['{"kind": "FromTheFuture"}'];

it('counts all calls under a renamed limit even if the sidecar applies the new policies late', async () => {
  const control = await startScripted(limitOf('old'));
  const sidecar = await startControlled([control.address]);
  await control.publish(limitOf('new'), FROM_THE_FUTURE);
  const calls = callMany(sidecar, 60);
  await control.nextReport();
  await control.publish(limitOf('new'));
  expect((await calls).filter((status) => status === 200)).toHaveLength(50);
});

it.each(['Open', 'Share'])(
  'a sidecar that cannot apply new policies reports the failure and does not fall back to a local limit (failureMode %s)',
  async (mode) => {
    const control = await startScripted(limitOf('old', `  failureMode: ${mode}\n`));
    const sidecar = await startControlled([control.address]);
    expect((await call(sidecar)).status).toBe(200);
    await control.publish(limitOf('new'), FROM_THE_FUTURE);
    // Advance past the time that the owner waits for the sidecar to apply the new policies.
    await advance(1_500);
    const refused = await call(sidecar);
    expect([refused.status, refused.headers.get('flyball-reason')]).toEqual([503, 'OWNER_MISSING']);
    const { details } = await readiness(sidecar);
    expect(details['newest policies']).toMatch(/^Revision 2 is not active in this sidecar.*document 1/);
  },
);

it('a limit in Shadow mode denies no calls at a sidecar that cannot apply the policies', async () => {
  const control = await startScripted(limitOf('old', '  mode: Shadow\n'));
  const sidecar = await startControlled([control.address]);
  await control.publish(limitOf('new'), FROM_THE_FUTURE);
  expect((await call(sidecar)).status).toBe(200);
});
