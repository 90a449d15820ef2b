// The annotations flyball.dev/capture and flyball.dev/base-urls.

import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { allUpstreams } from '../../../cli/local-sidecar/environment.ts';
import { hookVariables, POD_HOOK_FOLDER } from '../../../lib/agent-env/capture-variables.ts';
import { CLIENTS } from '../../../lib/agent-env/clients.ts';
import { injectSidecar, UNGOVERNED } from '../../../operator/inject/injection.ts';
import type { Container, EnvVariable, Pod } from '../../../operator/inject/pod.ts';
import { folderOf } from '../../temporary-folder.ts';
import { environmentOf, patched } from './kubelet.ts';
import { injectionSettings, PLACE } from './settings.ts';

const HOOKS = hookVariables({}, POD_HOOK_FOLDER);
const MOUNT = { name: 'flyball-capture', mountPath: POD_HOOK_FOLDER, readOnly: true };
const DATA = {
  'configMap/own': { NODE_OPTIONS: '--title=own', PYTHONPATH: '/app' },
  'configMap/providers': {
    AZURE_OPENAI_ENDPOINT: 'https://llm.corp.example',
    OLLAMA_HOST: 'ollama:11434',
    XAI_API_BASE: 'http://127.0.0.1:15580/@coder/xai/v1',
  },
};
const CORPORATE = { name: 'HTTPS_PROXY', value: 'http://proxy.corp:3128' };
const CA_IN_IMAGE = { name: 'REQUESTS_CA_BUNDLE', value: '/opt/company.pem' };

const fromOwn = (key: string) => ({ name: key, valueFrom: { configMapKeyRef: { name: 'own', key } } });

function podOf(mode: string, container: Partial<Container> = {}, annotations = {}): Pod {
  return {
    metadata: { name: 'coder', annotations: { 'flyball.dev/capture': mode, ...annotations } },
    spec: { containers: [{ name: 'agent', ...container }], initContainers: [{ name: 'first' }] },
  };
}

function inject(pod: Pod, settings = injectionSettings()) {
  const injection = injectSidecar(pod, PLACE, settings);
  if (injection.kind !== 'injected') throw new Error(injection.kind);
  const { spec, metadata } = patched(pod, injection.patch);
  const [sidecar, first, agent] = [...(spec.initContainers ?? []), ...spec.containers].map((container) => ({
    container,
    env: environmentOf(container, DATA),
  }));
  return { spec, annotations: metadata?.annotations, sidecar, first, agent, warnings: injection.warnings };
}

it('containers and init containers load the hooks from a volume that only the sidecar writes', () => {
  const { spec, annotations, sidecar, first, agent } = inject(podOf('hooks'));
  for (const each of [first, agent]) {
    expect(each?.env).toMatchObject(HOOKS);
    expect(each?.container.volumeMounts).toEqual([MOUNT]);
    expect(Object.keys(each?.env ?? {}).join()).not.toMatch(/HTTPS_PROXY|CERT/);
  }
  expect(sidecar?.env).toMatchObject({ FLYBALL_POD_CAPTURE: 'hooks' });
  expect(sidecar?.env).not.toHaveProperty('NODE_OPTIONS');
  expect(sidecar?.container.volumeMounts).toContainEqual({ name: MOUNT.name, mountPath: POD_HOOK_FOLDER });
  expect(spec.volumes).toContainEqual({ name: MOUNT.name, emptyDir: expect.anything() });
  expect(Object.values(annotations ?? {})).toContain('flyball-state,flyball-capture');
});

it("the installation's capture mode is the default for pods", () => {
  const unnamed = { ...podOf(''), metadata: { name: 'coder' } };
  const capturing = { ...injectionSettings(), capture: 'hooks' as const };
  expect(inject(unnamed, capturing).spec).toEqual(inject(podOf('hooks')).spec);
  expect(inject(podOf('off'), capturing).spec).toEqual(inject(unnamed).spec);
  expect(JSON.stringify(inject(unnamed).spec)).not.toMatch(/capture/i);
});

function byDefault(container: Partial<Container>): Pod {
  return { ...podOf('', container), metadata: { name: 'coder' } };
}

it.each(CLIENTS.flatMap(({ commands }) => commands.slice(0, 1)))(
  "by default, %s is captured, and keeps its image's options, module path and CAs",
  (command) => {
    const { agent, first, sidecar } = inject(byDefault({ command: [command] }));
    expect(agent?.env).toMatchObject({
      HTTPS_PROXY: 'http://127.0.0.1:15583',
      NO_PROXY: expect.stringContaining('$(KUBERNETES_SERVICE_HOST)'),
      SSL_CERT_DIR: `${POD_HOOK_FOLDER}/certs:/etc/ssl/certs:/etc/pki/tls/certs`,
    });
    expect(Object.keys(agent?.env ?? {}).join()).not.toMatch(
      /_OPTIONS|PYTHONPATH|SSL_CERT_FILE|NODE_EXTRA_CA_CERTS|(?:REQUESTS|CURL|AWS)_CA_BUNDLE/,
    );
    expect(agent?.container.volumeMounts).toEqual([MOUNT]);
    expect(sidecar?.env).toMatchObject({ FLYBALL_POD_CAPTURE: 'auto' });
    expect(first).toEqual(inject(podOf('off')).first);
  },
);

it("by default, git gets the sidecar's CA only if it may call a captured tool server", () => {
  const gitCaWith = (upstreams: string, env: EnvVariable[] = []) =>
    inject(podOf('auto', { command: ['codex'], env }, { 'flyball.dev/upstreams': upstreams })).agent?.env
      .GIT_SSL_CAPATH;
  expect(gitCaWith('code=https://git.example')).toBe(`${POD_HOOK_FOLDER}/certs`);
  expect(gitCaWith('code=https://git.example', [{ name: 'GIT_SSL_CAPATH', value: '/own' }])).toBe('/own');
  expect(gitCaWith('mail=http://mail,llm=openai+https://llm.example/v1')).toBeUndefined();
});

it.each([
  { name: 'SSL_CERT_DIR', value: '/etc/company' },
  { name: 'ALL_PROXY', value: 'socks5://proxy.corp' },
])('by default, an agent whose $name would be overridden is reported instead of captured', (variable) => {
  const { agent, annotations } = inject(byDefault({ command: ['codex'], env: [variable] }));
  expect(agent?.env).toMatchObject({ [variable.name]: variable.value });
  expect(agent?.env).not.toHaveProperty('HTTPS_PROXY');
  expect(annotations?.[UNGOVERNED]).toContain('runs Codex');
});

it("the sidecar learns the providers' addresses in envFrom, and the container gets no variable that it lacks", () => {
  const { agent, sidecar } = inject(podOf('all', { envFrom: [{ configMapRef: { name: 'providers' } }] }));
  const upstreams = allUpstreams(sidecar?.env ?? {}, 1);
  const origins =
    upstreams.kind === 'found' ? [...upstreams.urls].map(([name, url]) => `${name}=${url.origin}`) : [];
  expect(origins).toEqual(
    expect.arrayContaining(['azure.1=https://llm.corp.example', 'ollama.1=http://ollama:11434']),
  );
  expect(origins.join()).not.toContain(':15580');
  expect(agent?.env).toMatchObject(DATA['configMap/providers']);
  expect(Object.keys(agent?.env ?? {}).join()).not.toMatch(/AZURE_API_BASE|VLLM|GROQ/);
});

it('rejects a pod with an unknown mode and lists the valid modes', () => {
  expect(injectSidecar(podOf('true'), PLACE, injectionSettings())).toEqual({
    kind: 'refused',
    problem: expect.stringMatching(/flyball.dev\/capture.*"true".*off, hooks, all/),
  });
});

it.each<[string, Partial<Container>]>([
  ['literal', { env: Object.entries(DATA['configMap/own']).map(([name, value]) => ({ name, value })) }],
  ['in valueFrom', { env: [fromOwn('NODE_OPTIONS'), fromOwn('PYTHONPATH')] }],
  ['in envFrom', { envFrom: [{ configMapRef: { name: 'own' } }] }],
  [
    'defined twice',
    { env: [fromOwn('NODE_OPTIONS'), fromOwn('PYTHONPATH'), { name: 'PYTHONPATH', value: '$(PYTHONPATH)' }] },
  ],
])(
  'preserves user-set variables that are %s, even if the container is copied into a new pod',
  (_, container) => {
    const { agent } = inject(podOf('hooks', container));
    for (const each of [agent, inject(podOf('hooks', agent?.container)).agent]) {
      expect(each?.env.NODE_OPTIONS?.split(' ').sort()).toEqual([HOOKS.NODE_OPTIONS, '--title=own']);
      expect(each?.env.PYTHONPATH).toBe(`${POD_HOOK_FOLDER}:/app`);
      expect(each?.container.volumeMounts).toEqual([MOUNT]);
    }
  },
);

it('Node starts and loads the hook when envFrom provides no NODE_OPTIONS', () => {
  const { agent } = inject(podOf('hooks', { envFrom: [{ secretRef: { name: 'keys' } }] }));
  const { path } = folderOf({ 'preload.cjs': 'process.title = "hooked"' });
  const NODE_OPTIONS = agent?.env.NODE_OPTIONS?.replace(POD_HOOK_FOLDER, path);
  const printed = execFileSync(process.execPath, ['-p', 'process.title'], { env: { NODE_OPTIONS } });
  expect(String(printed)).toBe('hooked\n');
});

it("in mode `all`, the sidecar inherits the container's proxy and CAs", () => {
  const env = [CORPORATE, { name: 'AWS_CA_BUNDLE', value: '/ca/aws.pem' }];
  const { agent, sidecar, warnings } = inject(
    podOf('all', { env, volumeMounts: [{ name: 'ca', mountPath: '/ca' }] }),
  );
  expect(agent?.env).toMatchObject({
    ...HOOKS,
    HTTPS_PROXY: 'http://127.0.0.1:15583',
    no_proxy: expect.stringMatching(/169\.254\.169\.254.*\$\(KUBERNETES_SERVICE_HOST\)/),
    SSL_CERT_FILE: `${POD_HOOK_FOLDER}/SSL_CERT_FILE.pem`,
    AWS_CA_BUNDLE: `${POD_HOOK_FOLDER}/AWS_CA_BUNDLE.pem`,
    NODE_EXTRA_CA_CERTS: `${POD_HOOK_FOLDER}/NODE_EXTRA_CA_CERTS.pem`,
  });
  expect(agent?.env).not.toHaveProperty('REQUESTS_CA_BUNDLE');
  expect(sidecar?.env).toMatchObject({
    FLYBALL_1_HTTPS_PROXY: CORPORATE.value,
    FLYBALL_POD_CAS: '/var/run/flyball-ca/ca/aws.pem',
  });
  expect(warnings).toEqual([]);
});

it('in mode `all` with the forward proxy, HTTPS goes to the capture port and HTTP to the proxy', () => {
  expect(inject(podOf('all', {}, { 'flyball.dev/forward-proxy': 'true' })).agent?.env).toMatchObject({
    HTTPS_PROXY: 'http://127.0.0.1:15583',
    HTTP_PROXY: 'http://127.0.0.1:15580',
  });
});

it.each([CA_IN_IMAGE, { name: 'ALL_PROXY', value: 'socks5://proxy.corp' }])(
  'in mode `all`, a container gets only the hooks if its $name would be overridden, and the status reports this',
  (variable) => {
    const { agent, annotations } = inject(podOf('all', { env: [CORPORATE, variable] }));
    expect(agent?.env).toMatchObject({
      ...HOOKS,
      HTTPS_PROXY: CORPORATE.value,
      [variable.name]: variable.value,
    });
    expect(annotations?.[UNGOVERNED]).toMatch(
      new RegExp(`only calls from Node and Python.*${variable.name}`),
    );
  },
);

it('the private CA annotation is used in place of a CA file inside the image', () => {
  const { agent, warnings } = inject(
    podOf('all', { env: [CA_IN_IMAGE] }, { 'flyball.dev/upstream-ca': 'company' }),
  );
  expect([agent?.env.REQUESTS_CA_BUNDLE, warnings]).toEqual([
    `${POD_HOOK_FOLDER}/REQUESTS_CA_BUNDLE.pem`,
    [],
  ]);
});

it("the sidecar gets a container's AWS credentials so that it can re-sign a modified Bedrock call", () => {
  const env = ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'].map((name) => ({ name, value: 'key' }));
  expect(inject(podOf('hooks', { env })).sidecar?.env).toHaveProperty('FLYBALL_1_AWS_SECRET_ACCESS_KEY');
  expect(inject(podOf('off', { env })).sidecar?.env).not.toHaveProperty('FLYBALL_1_AWS_SECRET_ACCESS_KEY');
});

it('in mode `all`, Java gets the proxy and a trust store, and keeps its own options', () => {
  const { agent } = inject(podOf('all', { env: [{ name: 'JDK_JAVA_OPTIONS', value: '-Xmx1g' }] }));
  expect(agent?.env.JDK_JAVA_OPTIONS).toMatch(
    /^-Xmx1g -Dhttps.proxyHost=127.0.0.1 -Dhttps.proxyPort=15583 .*pod\/java.jks/,
  );
});

it('skips a JVM with its own trust store and reports that in the status', () => {
  const { agent, annotations } = inject(podOf('all', { args: ['-Djavax.net.ssl.trustStore=/own.jks'] }));
  expect(agent?.env).not.toHaveProperty('JDK_JAVA_OPTIONS');
  expect(annotations?.[UNGOVERNED]).toContain('calls from Java are not captured');
});

function keeping(container: Partial<Container> = {}, annotations = {}): Pod {
  return {
    ...podOf('', container),
    metadata: { annotations: { 'flyball.dev/base-urls': 'keep', ...annotations } },
  };
}

it('`base-urls: keep` uses capture mode `all` and sets no base URL', () => {
  const env = [{ name: 'ANTHROPIC_BASE_URL', value: 'https://gateway.example' }];
  const { agent, sidecar, warnings } = inject(keeping({ env, command: ['codex'] }));
  expect(Object.entries(agent?.env ?? {}).filter(([name]) => /BASE/.test(name))).toEqual([
    Object.values(env[0] ?? {}),
  ]);
  expect(agent?.env).toMatchObject({
    HTTPS_PROXY: 'http://127.0.0.1:15583',
    FLYBALL_URL: expect.any(String),
  });
  expect(sidecar?.env).toMatchObject({
    FLYBALL_POD_CAPTURE: 'all',
    FLYBALL_1_ANTHROPIC_BASE_URL: env[0]?.value,
  });
  expect(warnings).toEqual([]);
});

it.each<[string, Partial<Container>, object]>([
  ['a named upstream', {}, { 'flyball.dev/upstreams': 'openai=https://gateway.example/v1' }],
  ['an address without TLS', { env: [{ name: 'OPENAI_BASE_URL', value: 'http://gateway/v1' }] }, {}],
  ['a host in NO_PROXY', { env: [{ name: 'NO_PROXY', value: '.openai.com' }] }, {}],
  ['a JVM that cannot use the proxy', { args: ['-Djavax.net.ssl.trustStore=/own.jks'] }, {}],
  ['a container that cannot use the proxy', { env: [CA_IN_IMAGE] }, {}],
])('base-urls: keep still sets the base URL for %s', (_, container, annotations) => {
  expect(inject(keeping(container, annotations)).agent?.env.OPENAI_BASE_URL).toMatch(
    /^http:\/\/127.0.0.1:15580\//,
  );
});

it('base-urls: keep is rejected without capture', () => {
  expect(injectSidecar(keeping({}, { 'flyball.dev/capture': 'off' }), PLACE, injectionSettings())).toEqual({
    kind: 'refused',
    problem: expect.stringContaining('keep cannot be combined with flyball.dev/capture: off'),
  });
});
