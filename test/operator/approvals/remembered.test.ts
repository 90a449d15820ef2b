// Remembered approvals under a control plane, decided with the commands.

import { expect, it, onTestFinished } from 'vitest';
import { approvals, approve, deny } from '../../../cli/approvals/commands.ts';
import type { ActivityReply } from '../../../core/page/action-api.ts';
import type { LimitsReply } from '../../../core/page/page-api.ts';
import { userAdmin } from '../../../operator/kube/admin/user-admin.ts';
import { createPageServer } from '../../../web/server/page-server.ts';
import { invoke } from '../../cli/invoke.ts';
import { ADDRESS_POLICY, HASTY, pay, startFleet } from '../../sidecar/steps/approvals/world.ts';
import { SILENT } from '../../silent-log.ts';
import { settled, useVirtualTime } from '../../time/virtual-time.ts';
import { pageAt } from '../../web/server/page-client.ts';

const clock = useVirtualTime();

it('a trusted address applies in every pod of the agent, until it is withdrawn', async () => {
  const { sidecars, replicas, person } = await startFleet(ADDRESS_POLICY);
  const control = ['--control', `http://127.0.0.1:${replicas[0].healthPort}`];
  const payAt = (at: 0 | 1, amount: number) =>
    pay(sidecars[at], { to: 'ann@acme.org', amount }, { headers: HASTY });
  expect(await payAt(0, 1)).toBe('APPROVAL_PENDING');
  const { id } = await person.next();
  expect((await invoke(approve, [id, '--remember', 'always', ...control])).out).toContain(
    'remembered for its addresses',
  );
  expect([await payAt(0, 1), await payAt(1, 2)]).toEqual(['paid', 'paid']);
  expect((await invoke(approvals, control)).out).toMatch(/ remembered .*"always" allows ann@acme.org/s);
  expect((await invoke(deny, [id, ...control])).out).toContain('withdrew the approval');
  expect(await payAt(1, 2)).toBe('APPROVAL_PENDING');
});

it('an approval for the session does not release the same call of another pod', async () => {
  const { sidecars, person } = await startFleet(ADDRESS_POLICY);
  const payAt = (at: 0 | 1) => pay(sidecars[at], { to: 'ann@acme.org' }, { headers: HASTY });
  await payAt(0);
  await person.remember((await person.next()).id, 'session');
  expect([await payAt(0), await payAt(0), await payAt(1)]).toEqual(['paid', 'paid', 'APPROVAL_PENDING']);
});

it("any admin of the namespace can withdraw another's remembered approval, but no reader or outsider can", async () => {
  const { sidecars, replicas, person } = await startFleet(ADDRESS_POLICY);
  const payAnn = () => pay(sidecars[0], { to: 'ann@acme.org' }, { headers: HASTY });
  await payAnn();
  const { id, namespace } = await person.next();
  const [own, other] = [new Set([namespace]), new Set(['other'])];
  const userWith = (name: string, reads: Set<string>, acts: Set<string>) =>
    userAdmin(replicas[0].admin, { name, reads, acts }, clock);
  await userWith('ann', own, own).answer({ id, isYes: true, by: '', remember: 'always' });
  expect([await payAnn(), await payAnn()]).toEqual(['paid', 'paid']);
  const denial = { id, isYes: false, by: '' };
  expect(await userWith('eve', other, other).answer(denial)).toEqual({ outcome: 'unknown' });
  await expect(userWith('reader', own, other).answer(denial)).rejects.toThrow('may not make changes');
  expect(await payAnn()).toBe('paid');
  expect(await userWith('ben', own, own).answer(denial)).toMatchObject({
    outcome: 'done',
    approval: { state: 'denied', remember: 'always', by: 'ben' },
  });
  expect(await payAnn()).toBe('APPROVAL_PENDING');
});

it("the control plane's web UI withdraws an approval, and undoes a top-up of a leased budget", async () => {
  const budget = '  - {name: day, per: [agent], unit: Requests, budget: {limit: 100, period: Day}}\n';
  const { sidecars, replicas, person } = await startFleet(ADDRESS_POLICY.replace('  - ', `${budget}  - `));
  const viewer = async () => ({ name: 'ann', reads: 'all', acts: 'all' }) as const;
  const access = { proof: 'none', viewer, actor: viewer } as const;
  const source = replicas[0].pageSource;
  const server = await createPageServer({ host: '127.0.0.1', port: 0, source, access, clock, log: SILENT });
  onTestFinished(() => server.close(0));
  const page = pageAt(server.port);
  const payAnn = () => pay(sidecars[1], { to: 'ann@acme.org' }, { headers: HASTY });
  await payAnn();
  await person.remember((await person.next()).id, 'always');
  expect(await payAnn()).toBe('paid');
  await settled();
  const limit = (await page.send<LimitsReply>('limits')).limits.find(({ mayAdd }) => mayAdd)?.id;
  await page.post('extras', { limit, amount: 5 });
  const { remembered, acts } = await page.send<ActivityReply>('activity');
  const messages = [];
  for (const { undo } of [...remembered, ...acts].filter((row) => row.undo))
    messages.push((await page.post('undo', { undo })).message);
  expect(messages).toEqual([expect.stringContaining('Withdrew'), 'Reverted 5 requests of the top-up.']);
  expect(await payAnn()).toBe('APPROVAL_PENDING');
});
