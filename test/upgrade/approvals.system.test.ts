// Remembered approvals and new tool rules in a real etcd, beside the replicas and sidecars of the real 0.7.

import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { adminClient } from '../../lib/admin/client.ts';
import { FLYBALL } from '../cli/flyball.ts';
import { sendCall } from '../send-call.ts';
import { policyOf } from '../sidecar/governed.ts';
import { ADDRESS_POLICY, HASTY } from '../sidecar/steps/approvals/world.ts';
import { startRecorder } from '../sidecar/tasks/world.ts';
import { until } from '../sidecar/until.ts';
import { MixedCluster } from './mixed-cluster.ts';
import { BUILD_MS, buildRelease } from './release.ts';

/** The results of a call before its sidecar has its policies and a connection. */
const NOT_READY = /POLICIES_MISSING|UNAVAILABLE/;

let previous: string;
beforeAll(async () => {
  previous = await buildRelease();
}, BUILD_MS);

async function startCluster(policies: string) {
  const { url } = await startRecorder((response) => response.end('{}'));
  const cluster = await MixedCluster.start(policies, { bank: String(url) });
  onTestFinished(() => cluster.close());
  /** Replaces the only replica, and the sidecar that knows its address. */
  const restart = async (replica: string, sidecar = replica) => {
    await cluster.startReplica('a', replica);
    await cluster.startSidecar('pod', sidecar);
    return adminClient(new URL(cluster.healthOf('a')));
  };
  const send = async (tool: string, args: object): Promise<string> => {
    const response = await sendCall(cluster.urlOf('pod', 'bank', tool) ?? '', args, HASTY);
    await response.text();
    return response.headers.get('flyball-reason') ?? 'allowed';
  };
  const call = (tool: string, args = {}) =>
    until(
      () => send(tool, args),
      (result) => !NOT_READY.test(result),
    );
  return { restart, call };
}

it('an address that 0.7 trusted stays trusted after an upgrade, and after a rollback', async () => {
  const { restart, call } = await startCluster(ADDRESS_POLICY);
  const pay = (to: string) => call('make_payment', { to, amount: 1 });
  for (const [program, to] of [
    [previous, 'ann@acme.org'],
    [FLYBALL, 'ben@acme.org'],
  ] as const) {
    const admin = await restart(program);
    expect(await pay(to)).toBe('APPROVAL_PENDING');
    const { id = '' } = (await admin.approvals()).find(({ state }) => state === 'open') ?? {};
    await admin.answer({ id, isYes: true, by: 'bob', remember: 'always' });
  }
  // The changelog's rollback steps say that 0.7 asks again for what was remembered since the upgrade.
  for (const [program, ofNewer] of [
    [FLYBALL, 'allowed'],
    [previous, 'APPROVAL_PENDING'],
    [FLYBALL, 'allowed'],
  ] as const) {
    await restart(program);
    expect([await pay('ann@acme.org'), await pay('ben@acme.org')]).toEqual(['allowed', ofNewer]);
  }
});

it.each([
  ['replica', true],
  ['sidecar', false],
])(
  'beside a %s of 0.7, a slow rate on tool calls allows its limit, and a long call can be approved',
  async (_, isReplica) => {
    const { restart, call } = await startCluster(
      policyOf(
        [
          '{name: mails, match: {tools: [send_email]}, unit: ToolCalls, rates: [{limit: 3, window: 1h}]}',
          '{name: sum, match: {tools: [refund]}, unit: ArgumentSum, argument: amount, rates: [{limit: 500, window: 24h}]}',
        ],
        '  requireApproval: [{tools: [make_payment]}]\n',
      ),
    );
    const admin = await (isReplica ? restart(previous, FLYBALL) : restart(FLYBALL, previous));
    const results: string[] = [];
    for (let n = 0; n < 4; n++) results.push(await call('send_email', { n }));
    expect(results).toEqual(['allowed', 'allowed', 'allowed', 'TOOL_RATE_EXCEEDED']);
    const refund = (amount: number) => call('refund', { amount });
    expect([await refund(450), await refund(60)]).toEqual(['allowed', 'SUM_RATE_EXCEEDED']);
    const pay = () => call('make_payment', { memo: 'x'.repeat(100_000) });
    expect(await pay()).toBe('APPROVAL_PENDING');
    const [{ id = '' } = {}] = await admin.approvals();
    await admin.answer({ id, isYes: true, by: 'bob' });
    expect(await pay()).toBe('allowed');
  },
);
