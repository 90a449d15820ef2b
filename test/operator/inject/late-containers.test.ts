// Another webhook adds a container to a pod that has its sidecar, and the API server reinvokes Flyball's webhook.

import { expect, it } from 'vitest';
import { injectSidecar, UNGOVERNED } from '../../../operator/inject/injection.ts';
import { namedVariables } from '../../../operator/inject/own-variables.ts';
import type { Container, Pod } from '../../../operator/inject/pod.ts';
import { patched } from './kubelet.ts';
import { injectionSettings, PLACE } from './settings.ts';

const SETTINGS = injectionSettings();
const DAPRD: Container = {
  name: 'daprd',
  args: ['/daprd', '--app-id', 'coder'],
  env: [{ name: 'NAMESPACE', value: 'agents' }],
};
const KEYS = { 'flyball.dev/provider-keys': 'openai=llm' };

const gateway = (host: string) => [{ name: 'OPENAI_BASE_URL', value: `http://${host}/v1` }];
const trusting = (name: string) => ({
  env: [{ name: 'SSL_CERT_DIR', value: '/certs' }],
  volumeMounts: [{ name, mountPath: '/certs' }],
});

function podOf(annotations: Record<string, string> = {}, agent: Partial<Container> = {}): Pod {
  return { metadata: { name: 'coder', annotations }, spec: { containers: [{ name: 'agent', ...agent }] } };
}

function injected(pod: Pod): Pod {
  const injection = injectSidecar(pod, PLACE, SETTINGS);
  if (injection.kind !== 'injected') throw new Error(JSON.stringify(injection));
  return patched(pod, injection.patch);
}

function withContainer(pod: Pod, container: Container): Pod {
  return { ...pod, spec: { ...pod.spec, containers: [...pod.spec.containers, container] } };
}

/** The order of the sidecar's variables and mounts does not matter. */
function normalized({ metadata, spec }: Pod) {
  const [sidecar] = spec.initContainers ?? [];
  const sorted = (list: readonly object[] | null = []) => list?.map((each) => JSON.stringify(each)).sort();
  const own = { env: sorted(sidecar?.env), mounts: sorted(sidecar?.volumeMounts) };
  return { ungoverned: metadata?.annotations?.[UNGOVERNED], containers: spec.containers, own };
}

it.each<[string, Pod, Partial<Container>]>([
  ['no special settings', podOf(), {}],
  ['its own gateway', podOf({}, { env: gateway('a') }), { env: gateway('b') }],
  ["the agent's gateway and key", podOf(KEYS, { env: gateway('a') }), { env: gateway('a') }],
  ['a key that is stored in the sidecar', podOf(KEYS), {}],
  ['an address that cannot be determined', podOf({ 'flyball.dev/provider-keys': 'azure=llm' }), {}],
  ['its own CAs', podOf({}, trusting('one')), trusting('two')],
  ["the agent's CAs", podOf({}, trusting('one')), trusting('one')],
  ['capture', podOf({ 'flyball.dev/capture': 'all' }), {}],
  ['no agent, beside a known agent', podOf({}, { command: ['codex'] }), {}],
  ['a known agent, beside another', podOf({}, { command: ['codex'] }), { args: ['aider'] }],
  ['the forward proxy', podOf({ 'flyball.dev/forward-proxy': 'true' }), {}],
])(
  'a container with %s is injected like the original containers when a later webhook adds it',
  (_case, pod, change) => {
    const late = { ...DAPRD, ...change };
    const after = injected(withContainer(injected(pod), late));
    expect(normalized(after)).toEqual(normalized(injected(withContainer(pod, late))));
    expect(injectSidecar(after, PLACE, SETTINGS).kind).toBe('skipped');
  },
);

it('an API key is not sent to the gateway of a container that is added later', () => {
  const { spec } = injected(withContainer(injected(podOf(KEYS)), { ...DAPRD, env: gateway('b') }));
  const [sidecar, , daprd] = [...(spec.initContainers ?? []), ...spec.containers].map(namedVariables);
  expect(sidecar?.FLYBALL_PROVIDER_KEYS).toMatch(/^openai=[^,]+$/);
  expect(daprd?.OPENAI_BASE_URL).toContain('/openai.1');
  expect(daprd?.OPENAI_API_KEY).toBeUndefined();
});

it('a container that is added later gets a warning if it loads an API key for another gateway', () => {
  const late = { ...DAPRD, env: gateway('b'), envFrom: [{ secretRef: { name: 'llm' } }] };
  expect(injectSidecar(withContainer(injected(podOf(KEYS)), late), PLACE, SETTINGS)).toMatchObject({
    warnings: [expect.stringContaining('loads the key for openai')],
  });
});

it('an init container that is added later is governed only if it starts after the sidecar', () => {
  const pod = injected(podOf());
  const initContainers = [{ name: 'vault-agent-init' }, ...(pod.spec.initContainers ?? []), DAPRD];
  const [before, , after] =
    injected({ ...pod, spec: { ...pod.spec, initContainers } }).spec.initContainers ?? [];
  expect(before).toEqual({ name: 'vault-agent-init' });
  expect(after?.env).toContainEqual(expect.objectContaining({ name: 'OPENAI_BASE_URL' }));
});

it('injection skips a service mesh proxy, a pod with a hand-written sidecar, and any late container when lateContainers is `skip`', () => {
  const pod = injected(podOf({ 'flyball.dev/forward-proxy': 'true' }));
  const byHand = { containers: [DAPRD], initContainers: [{ name: 'flyball', restartPolicy: 'Always' }] };
  expect([
    injectSidecar(withContainer(pod, { name: 'istio-proxy' }), PLACE, SETTINGS).kind,
    injectSidecar({ spec: byHand }, PLACE, SETTINGS).kind,
    injectSidecar(withContainer(pod, DAPRD), PLACE, { ...SETTINGS, lateContainers: 'skip' }).kind,
  ]).toEqual(['skipped', 'skipped', 'skipped']);
});
