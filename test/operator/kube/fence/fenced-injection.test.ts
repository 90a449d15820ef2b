import { expect, it } from 'vitest';
import { injectSidecar } from '../../../../operator/inject/injection.ts';
import { applyPatch } from '../../../../operator/inject/json-patch.ts';
import { namedVariables } from '../../../../operator/inject/own-variables.ts';
import type { Pod } from '../../../../operator/inject/pod.ts';
import { injectFenced } from '../../../../operator/kube/fence/fenced-injection.ts';
import { injectionSettings, PLACE } from '../../inject/settings.ts';

const POD: Pod = { metadata: { name: 'coder' }, spec: { containers: [{ name: 'agent', image: 'agent:1' }] } };
const UNLABELLED = { namespace: 'agents', namespaceLabels: {} };

function inject(pod: Pod, injector = injectFenced, place = UNLABELLED): Pod {
  const injection = injector(pod, place, injectionSettings());
  return injection.kind === 'injected' ? applyPatch(pod, injection.patch) : pod;
}

const sidecarVariables = ({ spec }: Pod) => namedVariables(spec.initContainers?.[0] ?? { name: '' });

it('a pod without any annotation gets a sidecar that is its proxy and uses the relay', () => {
  expect(sidecarVariables(inject(POD))).toMatchObject({
    FLYBALL_POD_CAPTURE: 'all',
    FLYBALL_FORWARD_PROXY: 'true',
    FLYBALL_RELAY: 'https://flyball-relay.agents.svc:15586',
  });
});

it('only the sidecar mounts the token, also if the pod has a volume of that name', () => {
  const mounts = [{ name: 'flyball-relay', mountPath: '/mine' }];
  const containers = [{ name: 'agent', volumeMounts: mounts }];
  const { spec } = inject({
    ...POD,
    spec: { containers, volumes: [{ name: 'flyball-relay', emptyDir: {} }] },
  });
  const token = spec.volumes?.find((volume) => JSON.stringify(volume).includes('flyball.dev/relay'));
  const users = [...(spec.initContainers ?? []), ...spec.containers].filter(({ volumeMounts }) =>
    volumeMounts?.some(({ name }) => name === token?.name),
  );
  expect(users.map(({ name }) => name)).toEqual(['flyball']);
});

it('a second review changes nothing', () => {
  expect(injectFenced(inject(POD), UNLABELLED, injectionSettings())).toMatchObject({
    kind: 'skipped',
    warnings: [],
  });
});

it('a manifest that was injected beforehand gets the relay too', () => {
  expect(sidecarVariables(inject(inject(POD, injectSidecar, PLACE)))).toHaveProperty('FLYBALL_RELAY');
});

it('a pod that opts out is left alone', () => {
  const pod = { ...POD, metadata: { labels: { 'flyball.dev/inject': 'disabled' } } };
  expect(inject(pod)).toEqual(pod);
});

it('a pod keeps its own capture mode, and is told that its proxy is not used', () => {
  const containers = [{ name: 'agent', env: [{ name: 'https_proxy', value: 'http://proxy:3128' }] }];
  const pod = { metadata: { annotations: { 'flyball.dev/capture': 'hooks' } }, spec: { containers } };
  expect(sidecarVariables(inject(pod)).FLYBALL_POD_CAPTURE).toBe('hooks');
  expect(injectFenced(pod, UNLABELLED, injectionSettings())).toMatchObject({
    warnings: expect.arrayContaining([
      expect.stringContaining('the proxy of the container agent is not used'),
    ]),
  });
});

const warningsOf = (pod: Pod) => {
  const injection = injectFenced(pod, UNLABELLED, injectionSettings());
  return injection.kind === 'refused' ? [] : injection.warnings;
};

it('a pod is told that the hosts in its NO_PROXY are closed', () => {
  const containers = [{ name: 'agent', env: [{ name: 'NO_PROXY', value: '.svc' }] }];
  expect(warningsOf(POD)).toEqual([]);
  expect(warningsOf({ ...POD, spec: { containers } })).toEqual([
    expect.stringContaining('NO_PROXY of the container agent'),
  ]);
});

it.each([
  ['was injected beforehand', inject(POD, injectSidecar, PLACE)],
  ['turns it off', { ...POD, metadata: { annotations: { 'flyball.dev/forward-proxy': 'false' } } }],
])('a pod is told that it lacks the forward proxy if it %s', (_, pod) => {
  expect(warningsOf(pod)).toEqual([expect.stringContaining('flyball.dev/forward-proxy')]);
});
