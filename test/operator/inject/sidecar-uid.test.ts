import { expect, it } from 'vitest';
import { injectSidecar } from '../../../operator/inject/injection.ts';
import { readUidRange } from '../../../operator/inject/sidecar-uid.ts';
import { patched } from './kubelet.ts';
import { injectionSettings, PLACE } from './settings.ts';

const CONFIGURED = 15_580;

it.each<[string, string, number, boolean?]>([
  ["a user id that differs from the agent's and Istio's", '1000650000/10000', 1_000_659_998],
  ['a user id from a range given by its first and last ids', '2000-2999', 2_998],
  ['the user id that the agent does not use, in a range of two', '2000/2', 2_001],
  ['the only user id in a range of one', '2000/1', 2_000],
  ['the configured user id if a user namespace cannot map the range', '1000650000/10000', CONFIGURED, false],
  ['a user id from the range if a user namespace can map it', '1000/10000', 10_998, false],
  ...['', 'many', '2000/0', '3000-2000', '0/1', '2147483647/2', '1000/10,5000/10'].map(
    (range): [string, string, number] => [`the configured id if the range is "${range}"`, range, CONFIGURED],
  ),
])('on OpenShift, the sidecar gets %s', (_what, range, uid, hostUsers = true) => {
  const pod = { spec: { hostUsers, containers: [{ name: 'agent' }] } };
  const uidRange = readUidRange({ 'openshift.io/sa.scc.uid-range': range });
  const injection = injectSidecar(pod, { ...PLACE, uidRange }, injectionSettings());
  const { spec } = patched(pod, injection.kind === 'injected' ? injection.patch : []);
  expect(spec.initContainers?.[0]?.securityContext).toMatchObject({ runAsUser: uid, runAsGroup: uid });
});
