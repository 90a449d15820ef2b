import { expect, it } from 'vitest';
import { planUpgrade } from '../../../cli/kube/upgrade.ts';
import { agentPod } from '../doctor/healthy-cluster.ts';

const at = (version: string): string => `registry.example:5000/flyball:${version}`;
const running = (image: string) => ({ pod: agentPod({ image }), image, status: undefined });

it('upgrades sidecars whose version differs', () => {
  const governed = [at('0.9.0'), at('0.10.0')].map(running);
  const plan = planUpgrade({ image: at('0.10.0'), operatorImages: [at('0.10.0')], governed });
  expect(plan).toEqual({ kind: 'upgrade', image: at('0.10.0'), due: [governed[0]] });
});

it.each([
  ['an operator is older', at('0.10.0'), [at('0.10.0'), at('0.9.0')], at('0.9.0')],
  ['a sidecar is newer', at('0.9.0'), [at('0.9.0')], at('0.10.0')],
])('rejects the upgrade when %s', (_, image, operatorImages, sidecar) => {
  const plan = planUpgrade({ image, operatorImages, governed: [running(sidecar)] });
  expect(plan).toMatchObject({
    kind: 'rejected',
    problem: expect.stringMatching(/the control plane \(.+\) is older/),
  });
});

it('upgrades images whose tags are not versions', () => {
  const plan = planUpgrade({
    image: at('main'),
    operatorImages: [at('0.1.0')],
    governed: [running(at('0.9.0'))],
  });
  expect(plan).toMatchObject({ kind: 'upgrade', due: [{ image: at('0.9.0') }] });
});
