// The annotation flyball.dev/forward-proxy.

import { expect, it } from 'vitest';
import { injectSidecar } from '../../../operator/inject/injection.ts';
import type { Container, EnvVariable, Pod } from '../../../operator/inject/pod.ts';
import { environmentOf, patched } from './kubelet.ts';
import { injectionSettings, PLACE } from './settings.ts';

function inject(env: EnvVariable[], value = 'true') {
  const metadata = { name: 'coder', annotations: { 'flyball.dev/forward-proxy': value } };
  const pod: Pod = { metadata, spec: { containers: [{ name: 'agent', env }] } };
  const injection = injectSidecar(pod, PLACE, injectionSettings());
  if (injection.kind !== 'injected') throw new Error(injection.kind);
  const { containers, initContainers } = patched(pod, injection.patch).spec;
  const [agent, sidecar] = [containers[0], initContainers?.[0]].map((each) =>
    environmentOf(each as Container, {}),
  );
  return { agent, sidecar, warnings: injection.warnings };
}

const CORPORATE = { name: 'HTTPS_PROXY', value: 'http://proxy.corp:3128' };

it('chains the sidecar between the container and its original proxy', () => {
  const { agent, sidecar } = inject([CORPORATE, { name: 'NO_PROXY', value: '.corp' }]);
  const own = 'http://127.0.0.1:15580';
  expect(agent).toMatchObject({ HTTPS_PROXY: own, http_proxy: own, NODE_USE_ENV_PROXY: '1' });
  expect(agent?.no_proxy?.split(',')).toEqual(
    expect.arrayContaining(['.corp', '127.0.0.1', '169.254.169.254', '$(KUBERNETES_SERVICE_HOST)']),
  );
  expect(sidecar).toMatchObject({ FLYBALL_FORWARD_PROXY: 'true', FLYBALL_1_HTTPS_PROXY: CORPORATE.value });
});

it('changes nothing when disabled', () => {
  const { agent, sidecar } = inject([CORPORATE], 'false');
  expect(agent?.HTTPS_PROXY).toBe(CORPORATE.value);
  expect(sidecar).not.toHaveProperty('FLYBALL_FORWARD_PROXY');
});

it.each<EnvVariable>([
  { name: 'NO_PROXY', valueFrom: { configMapKeyRef: { name: 'proxy', key: 'hosts', optional: true } } },
  { name: 'all_proxy', value: 'socks5://proxy.corp' },
])("keeps a container's proxy, with a warning, if its $name cannot be inherited", (variable) => {
  const { agent, warnings } = inject([CORPORATE, variable]);
  expect(agent?.HTTPS_PROXY).toBe(CORPORATE.value);
  expect(warnings.join()).toContain('to other hosts are not governed');
});
