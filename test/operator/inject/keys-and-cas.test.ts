// What a sidecar inherits from its pod: provider keys and private CAs.

import { describe, expect, it } from 'vitest';
import { parse, stringify } from 'yaml';
import { injectYaml } from '../../../cli/inject/inject-yaml.ts';
import { KEY_PLACEHOLDER } from '../../../lib/agent-env/key-placeholder.ts';
import { injectSidecar, UNGOVERNED } from '../../../operator/inject/injection.ts';
import type { Container, Pod, Volume } from '../../../operator/inject/pod.ts';
import { environmentOf, patched } from './kubelet.ts';
import { injectionSettings, PLACE } from './settings.ts';

const SETTINGS = injectionSettings();
const DATA = { 'secret/llm': { OPENAI_API_KEY: 'REAL', token: 'REAL', OTHER: 'kept' } };

type Fields = Omit<Container, 'name'>;

function decide(
  annotations: Record<string, string>,
  all: readonly Fields[],
  volumes: readonly Volume[] = [],
) {
  const containers = all.map((fields, at) => ({ name: `agent-${at}`, ...fields }));
  const pod: Pod = { metadata: { annotations }, spec: { containers, volumes } };
  return { pod, injection: injectSidecar(pod, PLACE, SETTINGS) };
}

function inject(...given: Parameters<typeof decide>) {
  const { pod, injection } = decide(...given);
  if (injection.kind !== 'injected') throw new Error(JSON.stringify(injection));
  const { spec, metadata } = patched(pod, injection.patch);
  const [sidecar = { name: '' }] = spec.initContainers ?? [];
  const agents = spec.containers.map((container) => environmentOf(container, DATA));
  return {
    spec,
    sidecar,
    told: environmentOf(sidecar, DATA),
    agents,
    ungoverned: metadata?.annotations?.[UNGOVERNED],
    warnings: injection.warnings,
  };
}

const keys = (value: string): Record<string, string> => ({ 'flyball.dev/provider-keys': value });
const env = (values: Record<string, string>): Fields => ({
  env: Object.entries(values).map(([name, value]) => ({ name, value })),
});
const fromSecret = (name: string, key: string) => ({
  name,
  valueFrom: { secretKeyRef: { name: 'llm', key } },
});

const DEEPSEEK = { DEEPSEEK_API_KEY: 'REAL' };

it.each<[Record<string, string>, Fields, string | undefined]>([
  [{}, env(DEEPSEEK), 'deepseek'],
  [{}, env({ MOONSHOT_API_KEY: 'REAL' }), 'moonshot'],
  [{}, env({ CLAUDE_CODE_USE_BEDROCK: '1' }), 'bedrock'],
  [{ 'flyball.dev/capture': 'off' }, { command: ['codex'] }, 'openai_base_url'],
  [{ 'flyball.dev/capture': 'all' }, env({ NEON_AI_GATEWAY_TOKEN: 'REAL' }), 'neon=neon+URL'],
  [{}, { command: ['gemini'] }, undefined],
  [{ 'flyball.dev/capture': 'all' }, { command: ['codex'] }, undefined],
  [{ 'flyball.dev/forward-proxy': 'true' }, env(DEEPSEEK), undefined],
  [{}, env({ ...DEEPSEEK, OPENAI_BASE_URL: 'https://api.deepseek.com/v1' }), undefined],
  [{}, env({ ...DEEPSEEK, DEEPSEEK_API_BASE: '$(FLYBALL_URL)/deepseek' }), undefined],
])(
  "with annotations %j, the policy's status for a container with %j names the bypass: %s",
  (annotations, fields, words) => {
    expect(inject(annotations, [fields]).ungoverned).toEqual(words && expect.stringContaining(words));
  },
);

it('tells the sidecar which catalog keys a container has, but not their values', () => {
  const { told } = inject({}, [env(DEEPSEEK), env(DEEPSEEK)]);
  expect(Object.entries(told).filter(([name]) => name.includes('DEEPSEEK'))).toEqual([
    ['FLYBALL_0_HAS_DEEPSEEK_API_KEY', 'true'],
  ]);
});

describe('a provider API key', () => {
  it.each([
    [{}, 'hooks'],
    [{ 'flyball.dev/base-urls': 'keep' }, 'all'],
  ])('for a catalog provider needs no upstream (annotations %j, capture %s)', (annotations, mode) => {
    const { agents, told, warnings } = inject({ ...keys('deepseek=llm'), ...annotations }, [env(DEEPSEEK)]);
    expect([agents[0]?.DEEPSEEK_API_KEY, told.FLYBALL_POD_CAPTURE, warnings]).toEqual([
      KEY_PLACEHOLDER,
      mode,
      [],
    ]);
    expect(told.FLYBALL_PROVIDER_KEYS).toMatch(/^deepseek=/);
  });

  it.each<[Record<string, string>, number]>([
    [{}, 1],
    [{ 'flyball.dev/capture': 'hooks' }, 0],
    [{ 'flyball.dev/upstreams': 'openai=openai+https://api.deepseek.com/v1' }, 0],
  ])('for a catalog provider, with annotations %j, triggers %i warning(s)', (annotations, count) => {
    const { warnings } = inject(annotations, [{ env: [fromSecret('DEEPSEEK_API_KEY', 'token')] }]);
    expect(warnings).toEqual(
      Array(count).fill(expect.stringMatching(/direct calls to deepseek are not governed/)),
    );
  });

  it('for a catalog provider is bound to the upstream that the pod names', () => {
    const annotations = {
      ...keys('deepseek=llm/token'),
      'flyball.dev/upstreams': 'deepseek=deepseek+https://api.deepseek.com',
    };
    const { agents, told, warnings } = inject(annotations, [{}]);
    expect([agents[0]?.DEEPSEEK_API_KEY, warnings]).toEqual([KEY_PLACEHOLDER, []]);
    expect(told.FLYBALL_PROVIDER_KEYS).toMatch(/^deepseek=/);
  });

  it.each<[string, Fields, Record<string, string>]>([
    ['openai=llm', {}, { OPENAI_API_KEY: KEY_PLACEHOLDER }],
    ['openai=llm', env({ OPENAI_API_KEY: 'REAL' }), { OPENAI_API_KEY: KEY_PLACEHOLDER }],
    ['openai=llm/token', { env: [fromSecret('LLM_KEY', 'token')] }, { LLM_KEY: KEY_PLACEHOLDER }],
    [
      'anthropic=llm/token',
      { env: [fromSecret('ANTHROPIC_AUTH_TOKEN', 'token')] },
      { ANTHROPIC_AUTH_TOKEN: KEY_PLACEHOLDER },
    ],
    [
      'gemini=llm',
      env({ ANTHROPIC_API_KEY: 'own' }),
      { GEMINI_API_KEY: KEY_PLACEHOLDER, ANTHROPIC_API_KEY: 'own' },
    ],
    [
      'openai=llm,gemini=llm/token',
      { envFrom: [{ prefix: 'MY_', secretRef: { name: 'llm' } }] },
      { MY_OPENAI_API_KEY: KEY_PLACEHOLDER, MY_token: KEY_PLACEHOLDER, MY_OTHER: 'kept' },
    ],
  ])(
    'from the annotation %s is replaced with a placeholder in a container with %j',
    (annotation, container, expected) => {
      const { agents, warnings } = inject(keys(annotation), [container]);
      const others = Object.entries(agents[0] ?? {}).filter(
        ([name]) => !/^FLYBALL_|_BASE|^no_proxy$/i.test(name),
      );
      expect([Object.fromEntries(others), warnings]).toEqual([expected, []]);
    },
  );

  it('is mounted only in the sidecar and does not block pod startup', () => {
    const { spec, sidecar, told } = inject(
      keys('openai=llm/token,gemini=llm/token'),
      [{}],
      [{ name: 'flyball-keys' }],
    );
    const secret = { name: 'llm', optional: true, items: [{ key: 'token', path: 'llm/token' }] };
    expect(spec.volumes).toContainEqual({ name: 'flyball-keys-2', projected: { sources: [{ secret }] } });
    expect(sidecar.volumeMounts).toContainEqual({
      name: 'flyball-keys-2',
      mountPath: '/var/run/flyball-keys',
      readOnly: true,
    });
    expect(told.FLYBALL_PROVIDER_KEYS).toBe(
      'openai=/var/run/flyball-keys/llm/token,gemini=/var/run/flyball-keys/llm/token',
    );
    expect(spec.containers[0]?.volumeMounts).toBeUndefined();
  });

  it("is bound to its container's base URL, and a container with another URL keeps its own key", () => {
    const local = env({ OPENAI_BASE_URL: 'http://vllm/v1', OPENAI_API_KEY: 'own' });
    const gateway = {
      env: [{ name: 'OPENAI_BASE_URL', value: 'http://gateway/v1' }, fromSecret('OPENAI_API_KEY', 'token')],
    };
    const { told, agents } = inject(keys('openai=llm/token'), [
      local,
      gateway,
      env({ OPENAI_API_KEY: 'public' }),
    ]);
    expect(told).toMatchObject({
      FLYBALL_PROVIDER_KEYS: expect.stringMatching(/^openai\.2=/),
      FLYBALL_2_OPENAI_BASE_URL: 'http://gateway/v1',
    });
    expect(agents.map(({ OPENAI_API_KEY }) => OPENAI_API_KEY)).toEqual(['own', KEY_PLACEHOLDER, 'public']);
  });

  describe('that two containers load', () => {
    const envFrom = [{ secretRef: { name: 'llm' } }];
    const at = (url: string) => [{ name: 'OPENAI_BASE_URL', value: url }];
    const first = { env: [...at('http://gateway/v1'), fromSecret('OPENAI_API_KEY', 'OPENAI_API_KEY')] };
    const WARNING = expect.stringContaining('the container agent-1 loads the key for openai');

    it.each<[string, Fields[], unknown[]]>([
      ['the same base URL', [first, { envFrom, env: at('http://gateway/v1') }], []],
      ['different base URLs', [first, { envFrom, env: at('http://vllm/v1') }], [WARNING]],
      ['one base URL', [first, { envFrom }], [WARNING]],
      ['no base URL', [{ env: [fromSecret('OPENAI_API_KEY', 'OPENAI_API_KEY')] }, { envFrom }], []],
    ])('triggers a warning only if one of them may not get it: %s', (_case, containers, expected) => {
      expect(inject(keys('openai=llm'), containers).warnings).toEqual(expected);
    });
  });

  it('is not sent to the provider when it belongs to a gateway', () => {
    const { told } = inject(keys('openai=llm/token'), [env({ OPENAI_BASE_URL: 'http://gateway/v1' })]);
    expect(told.FLYBALL_PROVIDER_KEYS).toBe('openai.1=/var/run/flyball-keys/llm/token');
  });

  it('stays with a container whose address for the provider is unknown, with a warning', () => {
    const container = { env: [fromSecret('AZURE_OPENAI_API_KEY', 'token')] };
    const { told, warnings } = inject(keys('azure=llm/token'), [container]);
    expect(told.FLYBALL_PROVIDER_KEYS).toBe('');
    expect(warnings).toContain(
      'the container agent-0 still has the key for azure, because its calls to that provider do not go through the sidecar',
    );
  });

  it('with an ambiguous base URL is not used until the pod specifies the URL', () => {
    const containers = [{}, env({ OPENAI_BASE_URL: 'https://other.example/v1', OPENAI_API_KEY: 'own' })];
    const { told, agents, warnings } = inject(keys('openai=llm/token'), containers);
    expect([told.FLYBALL_PROVIDER_KEYS, agents[1]?.OPENAI_API_KEY]).toEqual(['', 'own']);
    expect(warnings).toEqual([expect.stringContaining('set its base URL in flyball.dev/upstreams')]);
    const named = { ...keys('openai=llm/token'), 'flyball.dev/upstreams': 'openai=http://gateway/v1' };
    expect(inject(named, containers)).toMatchObject({
      told: { FLYBALL_PROVIDER_KEYS: 'openai=/var/run/flyball-keys/llm/token' },
      warnings: [],
    });
  });

  it.each<[Fields, Volume, string]>([
    [
      { volumeMounts: [{ name: 'files', mountPath: '/keys' }] },
      { name: 'files', secret: { secretName: 'llm' } },
      'in the volume files; remove the Secret llm from that volume',
    ],
    [
      { volumeMounts: [{ name: 'files', mountPath: '/keys' }] },
      {
        name: 'files',
        projected: { sources: [{ secret: { name: 'llm', items: [{ key: 'token', path: 'token' }] } }] },
      },
      'in the volume files; remove the Secret llm from that volume',
    ],
  ])('triggers a warning if a container can still read it: %j', (container, volume, why) => {
    const { warnings } = inject(keys('openai=llm/token'), [container], [volume]);
    expect(warnings.filter((warning) => warning.includes('still has'))).toEqual([
      `the container agent-0 still has the key for openai, ${why}`,
    ]);
  });

  it.each([
    ['openai=sk-proj-PASTED', 'must name one Secret for each provider'],
    ['sk-PASTED', 'must name one Secret for each provider'],
    ['openai=llm/../PASTED', 'must name one Secret for each provider'],
    [
      'sk-PASTED=llm',
      'names neither a provider nor an upstream in flyball.dev/upstreams; use openai, anthropic or another name',
    ],
  ])('is rejected without being printed: %s', (value, problem) => {
    const { injection } = decide(keys(value), [{}]);
    expect(injection).toEqual({ kind: 'refused', problem: expect.stringContaining(problem) });
    expect(JSON.stringify(injection)).not.toContain('PASTED');
  });
});

describe('the key of a declared upstream', () => {
  const UPSTREAMS = { 'flyball.dev/upstreams': 'kb=http://kb.tools.svc/mcp,github=https://github.com/acme' };

  it.each([
    ['kb=llm/token', 'kb=/var/run/flyball-keys/llm/token'],
    ['kb=llm', 'kb=/var/run/flyball-keys/llm/kb'],
    ['kb:X-Kb-Key=llm/token', 'kb:x-kb-key=/var/run/flyball-keys/llm/token'],
    ['github:basic:bot=llm/token', 'github:basic:bot=/var/run/flyball-keys/llm/token'],
  ])('is mounted only in the sidecar: %s', (annotation, files) => {
    const { told, spec, warnings } = inject({ ...UPSTREAMS, ...keys(annotation) }, [{}]);
    expect([told.FLYBALL_PROVIDER_KEYS, warnings]).toEqual([files, []]);
    expect(JSON.stringify(spec.containers)).not.toContain('flyball-keys');
  });

  it('is replaced with a placeholder in every variable that reads its Secret entry', () => {
    const { agents } = inject({ ...UPSTREAMS, ...keys('kb=llm/token') }, [
      { env: [fromSecret('KB_TOKEN', 'token'), fromSecret('OTHER', 'OTHER')] },
      { envFrom: [{ secretRef: { name: 'llm' } }] },
    ]);
    expect(agents).toMatchObject([
      { KB_TOKEN: KEY_PLACEHOLDER, OTHER: 'kept' },
      { token: KEY_PLACEHOLDER, OTHER: 'kept' },
    ]);
  });

  it("reaches git at the server's own URL with capture set to all, because git trusts the sidecar", () => {
    const annotations = { ...UPSTREAMS, ...keys('github:basic:bot=llm'), 'flyball.dev/capture': 'all' };
    expect(inject(annotations, [{}]).agents[0]?.GIT_SSL_CAINFO).toMatch(/\/SSL_CERT_FILE\.pem$/);
  });

  it('triggers a warning if a container mounts its Secret', () => {
    const container = { volumeMounts: [{ name: 'files', mountPath: '/keys' }] };
    const volume = { name: 'files', secret: { secretName: 'llm' } };
    expect(inject({ ...UPSTREAMS, ...keys('kb=llm/token') }, [container], [volume]).warnings).toEqual([
      expect.stringContaining('still has the key for kb, in the volume files'),
    ]);
  });

  it.each([
    ['kb=llm,githb=llm', /^entry 2 .* flyball.dev\/upstreams; did you mean "github"/],
    ['kb:basic=llm', /NAME:basic:USER/],
    ['kb:host=llm', /NAME:HEADER/],
    ['kb=llm,kb:x-key=llm', /each provider or upstream once/],
  ])('is rejected with the fix: %s', (annotation, problem) => {
    const { injection } = decide({ ...UPSTREAMS, ...keys(annotation) }, [{}]);
    expect(injection).toEqual({ kind: 'refused', problem: expect.stringMatching(problem) });
  });
});

it('injecting a file sets up keys and CAs as the webhook does', () => {
  const annotations = { ...keys('openai=llm'), 'flyball.dev/upstream-ca': 'company' };
  const container = { ...env({ SSL_CERT_DIR: '/ca' }), volumeMounts: [{ name: 'ca', mountPath: '/ca' }] };
  const given: Parameters<typeof decide> = [annotations, [container], [{ name: 'ca' }]];
  const text = stringify({ apiVersion: 'v1', kind: 'Pod', ...decide(...given).pod });
  const injected = injectYaml(text, ({ pod }) => injectSidecar(pod, PLACE, SETTINGS));
  expect(injected.kind === 'read' && parse(injected.text).spec).toEqual(inject(...given).spec);
});

describe('private CAs', () => {
  const volumeMounts = [
    { name: 'app', mountPath: '/opt' },
    { name: 'ca', mountPath: '/opt/ca/' },
    { name: 'one', mountPath: '/usr/share/ca/company.pem', subPath: 'bundle/ca.crt' },
  ];
  const SERVICE_ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount/ca.crt';

  it.each<[Record<string, string>, string]>([
    [{ NODE_EXTRA_CA_CERTS: '/opt/ca/root.pem' }, 'ca/root.pem'],
    [{ REQUESTS_CA_BUNDLE: '/opt/cab.pem', CURL_CA_BUNDLE: '/opt/cab.pem' }, 'app/cab.pem'],
    [{ SSL_CERT_FILE: '/usr/share/ca/company.pem' }, 'one/bundle/ca.crt'],
    [{ SSL_CERT_DIR: '/etc/ssl/certs:/usr/share/ca' }, 'one/bundle/ca.crt'],
    [{ SSL_CERT_DIR: '/opt/ca' }, 'ca'],
  ])('are located in their volume, which is mounted read-only in the sidecar: %j', (values, path) => {
    const { told, sidecar, agents, warnings } = inject({}, [{ ...env(values), volumeMounts }]);
    const [name] = path.split('/');
    expect([told.FLYBALL_POD_CAS, warnings]).toEqual([`/var/run/flyball-ca/${path}`, []]);
    expect(sidecar.volumeMounts?.slice(2)).toEqual([
      { name, mountPath: `/var/run/flyball-ca/${name}`, readOnly: true },
    ]);
    expect(agents[0]).toMatchObject(values);
    // These variables would also affect connections to the control plane.
    expect(Object.keys(told).filter((variable) => !variable.startsWith('FLYBALL_'))).toEqual([]);
  });

  it('are found in system locations and next to the service account token', () => {
    const system = { volumeMounts: [{ name: 'trust', mountPath: '/etc/ssl/certs' }] };
    const { told } = inject({}, [system, env({ SSL_CERT_FILE: SERVICE_ACCOUNT })]);
    expect(told.FLYBALL_POD_CAS).toBe(`/var/run/flyball-ca/trust:${SERVICE_ACCOUNT}`);
  });

  it.each<[Fields, string]>([
    [env({ SSL_CERT_FILE: '/opt/../app/ca.pem' }), 'does not refer to a file in a volume'],
    [env({ SSL_CERT_FILE: 'ca.pem' }), 'is not an absolute path'],
    [env({ SSL_CERT_FILE: '$(HOME)/ca.pem' }), 'is not a literal value in env'],
    [{ env: [fromSecret('SSL_CERT_FILE', 'path')] }, 'is not a literal value in env'],
  ])(
    'trigger a warning that names the annotation to set when they cannot be inherited: %j',
    (fields, why) => {
      const container = { ...fields, volumeMounts };
      expect(inject({}, [container]).warnings).toEqual([
        expect.stringMatching(`because SSL_CERT_FILE ${why}; .* flyball.dev/upstream-ca$`),
      ]);
      const { warnings, told, spec } = inject({ 'flyball.dev/upstream-ca': 'company/all.pem' }, [container]);
      expect([warnings, told.FLYBALL_POD_CAS]).toEqual([
        [],
        '/var/run/flyball-ca/flyball-upstream-ca/ca.crt',
      ]);
      const configMap = { name: 'company', optional: true, items: [{ key: 'all.pem', path: 'ca.crt' }] };
      expect(spec.volumes).toContainEqual({ name: 'flyball-upstream-ca', configMap });
    },
  );
});

it('a pod cannot lower the maximum body size to evade runaway detection', () => {
  const kindWith = (size: string) => decide({ 'flyball.dev/max-body': size }, [{}]).injection.kind;
  expect(kindWith('64MiB')).toBe('injected');
  expect(kindWith('1KiB')).not.toBe('injected');
});
