import { expect, it } from 'vitest';
import { mapOf } from '../../../../core/common/plain-value.ts';
import { Problem } from '../../../../lib/runtime/problem.ts';
import { admitUninstall } from '../../../../operator/kube/admission/uninstall-admission.ts';
import { conditionOf } from '../../../../operator/kube/api/resource.ts';
import { readPolicyResource } from '../../../../operator/kube/policies/policy-resource.ts';
import { SILENT } from '../../../silent-log.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';
import { FakeApi } from '../fake-api.ts';
import { allow, policyAt } from '../sample-policies.ts';

const HOOK = '/api/v1/namespaces/governance/configmaps/limits-uninstall';
const NAMES = Array.from({ length: 70 }, (_, at) => `p${at}`);

/** Counts the policies marked Uninstalled afterwards. The status update of the first one is rejected. */
async function countUninstalled({ hasHook = true, isOfHook = true, dryRun = false }): Promise<number> {
  const api = new FakeApi();
  for (const name of NAMES) api.put(policyAt(name), allow(1));
  if (hasHook) api.put(HOOK, {});
  api.before = ({ path }) => {
    if (path.includes('/p0/')) throw new Problem('INVALID', 'denied by a policy of the cluster');
  };
  const resources = NAMES.map((name) => readPolicyResource('RateLimitPolicy', mapOf(api.at(policyAt(name)))));
  const oldObject = isOfHook ? mapOf(api.at(HOOK)) : { metadata: { uid: 'another' } };
  const answer = await admitUninstall(
    { uid: 'u', operation: 'DELETE', userInfo: {}, object: {}, oldObject, dryRun },
    {
      client: api,
      policies: { resources },
      clock: new VirtualClock(),
      log: SILENT,
      settings: { namespace: 'governance', service: 'limits' },
    },
  );
  expect(answer).toEqual({});
  const conditions = NAMES.map((name) => conditionOf(mapOf(api.at(policyAt(name))?.status), 'Enforced'));
  return conditions.filter(({ status, reason }) => status === 'Unknown' && reason === 'Uninstalled').length;
}

it('the helm uninstall hook sets every writable policy status to Unknown', async () => {
  expect(await countUninstalled({})).toBe(69);
});

it.each([{ hasHook: false }, { isOfHook: false }, { dryRun: true }])(
  'a request with %j changes nothing',
  async (change) => {
    expect(await countUninstalled(change)).toBe(0);
  },
);
