// Base URLs and proxies that refer to other variables with $(NAME).

import { expect, it } from 'vitest';
import { allUpstreams } from '../../../cli/local-sidecar/environment.ts';
import { knownEnvironments } from '../../../lib/agent-env/container-variables.ts';
import type { Container, EnvVariable, Pod } from '../../../operator/inject/pod.ts';
import { injectOrUpdate } from '../../../operator/inject/reinjection.ts';
import { type ClusterData, environmentOf, patched } from './kubelet.ts';
import { injectionSettings, PLACE } from './settings.ts';

const CLUSTER: ClusterData = {
  'configMap/first': { HOST: 'first', PORT: '4000' },
  'secret/last': { HOST: 'last', LOGIN: 'ann:$(PORT)' },
  fields: { 'status.hostIP': '10.0.0.7' },
  services: { GATEWAY_SERVICE_HOST: '10.96.0.9' },
};
const envFrom = [{ configMapRef: { name: 'first' } }, { secretRef: { name: 'last' } }];

const set = (name: string, value: string): EnvVariable => ({ name, value });
const url = (value: string): EnvVariable => set('OPENAI_BASE_URL', value);

function inject(pod: Pod, image = 'example.com/flyball:1') {
  const injection = injectOrUpdate(pod, PLACE, { ...injectionSettings(), image });
  if (injection.kind !== 'injected') throw new Error(JSON.stringify(injection));
  const after = patched(pod, injection.patch);
  const sidecar = environmentOf(after.spec.initContainers?.[0] as Container, CLUSTER);
  const agents = after.spec.containers.map((each) => environmentOf(each, CLUSTER));
  const upstreams = allUpstreams(sidecar, Number(sidecar.FLYBALL_CONTAINERS ?? 0));
  const upstreamOf = ({ OPENAI_BASE_URL = '' }: Record<string, string>) => {
    const [, address = ''] = /^http:\/\/127\.0\.0\.1:15580\/.*@coder\/([^/]+)/.exec(OPENAI_BASE_URL) ?? [];
    return upstreams.kind === 'found' ? upstreams.urls.get(address)?.href : undefined;
  };
  return { pod: after, sidecar, agents, upstreams: agents.map(upstreamOf), warnings: injection.warnings };
}

const podOf = (...containers: Partial<Container>[]): Pod => ({
  metadata: { name: 'coder' },
  spec: { containers: containers.map((each, at) => ({ name: `agent-${at}`, ...each })) },
});

it.each<[string, Partial<Container>, string]>([
  ['a literal', { env: [set('HOST', 'gw'), url('http://$(HOST)/v1')] }, 'http://gw/v1'],
  ['an empty value', { env: [set('HOST', ''), url('http://gw$(HOST)/v1')], envFrom }, 'http://gw/v1'],
  [
    'a field of the pod',
    {
      env: [{ name: 'IP', valueFrom: { fieldRef: { fieldPath: 'status.hostIP' } } }, url('http://$(IP)/v1')],
    },
    'http://10.0.0.7/v1',
  ],
  ['several sources', { env: [url('http://$(HOST):$(PORT)/v1')], envFrom }, 'http://last:4000/v1'],
  [
    'another reference',
    { env: [set('HOST', '$(HOST).svc:$(PORT)'), set('ROOT', 'http://$(HOST)'), url('$(ROOT)/v1')], envFrom },
    'http://last.svc:4000/v1',
  ],
  [
    'a name that is redefined later',
    { env: [url('http://$(HOST)/v1'), set('HOST', 'x')], envFrom },
    'http://last/v1',
  ],
  ['a Service', { env: [url('http://$(GATEWAY_SERVICE_HOST)/v1')] }, 'http://10.96.0.9/v1'],
  [
    'a Service, beside sources',
    { env: [url('http://$(GATEWAY_SERVICE_HOST)/v1')], envFrom },
    'http://10.96.0.9/v1',
  ],
  ['an escaped name', { env: [set('A', 'gw'), url('http://$(A)/$$(A)/$$$(A)/v1')] }, 'http://gw/$(A)/$gw/v1'],
  [
    'the other variable of its provider',
    { env: [set('OPENAI_API_BASE', 'http://gw/v1'), url('$(OPENAI_API_BASE)')] },
    'http://gw/v1',
  ],
])('calls to a base URL that refers to %s go through the sidecar', (_, container, expected) => {
  expect(environmentOf({ name: 'agent', ...container }, CLUSTER).OPENAI_BASE_URL).toBe(expected);
  const first = inject(podOf(container));
  expect(first.upstreams).toEqual([expected]);
  const next = 'example.com/flyball:2';
  expect(inject(first.pod, next).pod.spec).toEqual(inject(podOf(container), next).pod.spec);
});

it('containers with the same text and different values keep their own upstreams', () => {
  const containers = ['a', 'b'].map((host) => ({ env: [set('HOST', host), url('http://$(HOST)/v1')] }));
  expect(inject(podOf(...containers)).upstreams).toEqual(['http://a/v1', 'http://b/v1']);
});

it('the sidecar uses a proxy whose address refers to a Secret, and does not expand its content', () => {
  const env = [set('HTTPS_PROXY', 'http://$(LOGIN)@proxy:$(PORT)'), set('NO_PROXY', '$(HOST)')];
  const { sidecar, upstreams } = inject(podOf({ env, envFrom }));
  expect(upstreams).toEqual(['https://api.openai.com/v1']);
  expect(knownEnvironments(sidecar, 1, ['HTTPS_PROXY', 'NO_PROXY'])[1]).toEqual({
    HTTPS_PROXY: 'http://ann:$(PORT)@proxy:4000',
    NO_PROXY: 'last',
  });
});

const CHAIN = Array.from({ length: 40 }, (_, at) => set(`A${at + 1}`, `$(A${at})$(A${at})`));

it.each<[Partial<Container>, string]>([
  [{ env: [url('http://$(HOST)/v1'), set('HOST', 'gw')] }, 'refers to HOST, which is not defined before it'],
  [{ env: [url('http://$(FLYBALL_GRPC)/v1')], envFrom }, 'refers to FLYBALL_GRPC, which injection sets'],
  [{ env: [url('http://$(LOGIN)@gw/v1')], envFrom }, 'contains a query string or a password'],
  [{ env: [set('A0', ''), ...CHAIN, url('http://gw$(A40)')] }, 'has too many references'],
])('a pod is rejected if the sidecar cannot use its base URL (%#)', (container, problem) => {
  const injection = injectOrUpdate(podOf(container), PLACE, injectionSettings());
  expect(injection).toEqual({ kind: 'refused', problem: expect.stringContaining(problem) });
});
