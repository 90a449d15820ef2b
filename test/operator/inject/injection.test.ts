import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { type InjectedYaml, injectYaml } from '../../../cli/inject/inject-yaml.ts';
import { injectSidecar } from '../../../operator/inject/injection.ts';
import type { Pod } from '../../../operator/inject/pod.ts';
import { expectGolden } from '../../golden-file.ts';
import { patched } from './kubelet.ts';
import { injectionSettings, PLACE } from './settings.ts';

const SETTINGS = injectionSettings();
const FOLDER = new URL('pods/', import.meta.url);

function injectText(text: string): Extract<InjectedYaml, { kind: 'read' }> {
  const injected = injectYaml(text, ({ pod }) => injectSidecar(pod, PLACE, SETTINGS));
  if (injected.kind === 'invalid') throw new Error(injected.problems.join('\n'));
  return injected;
}

describe('injects the sidecar into workloads idempotently', () => {
  it.each(readdirSync(FOLDER).filter((file) => !file.includes('.injected.')))('%s', (file) => {
    const { text, pods } = injectText(readFileSync(new URL(file, FOLDER), 'utf8'));
    const said = pods.map(({ found, injection }) => {
      const notes = injection.kind === 'refused' ? [injection.problem] : injection.warnings;
      return [`# ${found.resource}: ${injection.kind}\n`, ...notes.map((note) => `#   ${note}\n`)].join('');
    });
    expectGolden(import.meta.url, `pods/${file.replace('.yaml', '.injected.yaml')}`, said.join('') + text);
    const again = injectText(text);
    expect(again.text).toBe(text);
    expect(again.pods.map(({ injection }) => injection.kind)).not.toContain('injected');
  });

  it("injecting a pod from a file matches the webhook's result", () => {
    const text = readFileSync(new URL('own-gateway.yaml', FOLDER), 'utf8');
    const pod = parse(text) as Pod;
    const injection = injectSidecar(pod, PLACE, SETTINGS);
    expect(parse(injectText(text).text)).toEqual(
      patched(pod, injection.kind === 'injected' ? injection.patch : []),
    );
  });
});

it.each(['', '/run/$(FLYBALL_RUN)'])(
  'keeps the settings of a container that already points at the sidecar: %j',
  (run) => {
    const env = [{ name: 'OPENAI_BASE_URL', value: `http://127.0.0.1:15580${run}/@writer/openai/v1` }];
    const pod: Pod = { metadata: { name: 'coder' }, spec: { containers: [{ name: 'agent', env }] } };
    const injection = injectSidecar(pod, PLACE, SETTINGS);
    expect(injection).toMatchObject({ kind: 'injected', warnings: [] });
    const after = patched(pod, injection.kind === 'injected' ? injection.patch : []);
    expect(after.spec.containers[0]?.env).toContainEqual(env[0]);
  },
);

it.each([
  [['codex', 'exec', 'hi'], 1],
  [['sh', '-c', 'cd /src && codex exec hi'], 1],
  [['codex', '-c', 'openai_base_url=$(OPENAI_BASE_URL)', 'exec', 'hi'], 0],
  [['gemini', '-p', 'hi'], 1],
  [['sh', '-c', 'npx @google/gemini-cli -p hi'], 1],
  [['python', 'agent.py'], 0],
  [['python', 'agent.py', '--provider', 'gemini', '--url=https://example.com/gemini'], 0],
])('without capture, warns about %s if variables cannot point it at the sidecar', (command, warnings) => {
  const pod: Pod = { metadata: { name: 'coder' }, spec: { containers: [{ name: 'agent', command }] } };
  const injection = injectSidecar(pod, PLACE, { ...SETTINGS, capture: 'off' });
  expect(injection.kind === 'injected' && injection.warnings).toHaveLength(warnings);
});

it('injecting a Job manifest with generateName gives the same agent name as the webhook', () => {
  const job =
    '{apiVersion: batch/v1, kind: Job, metadata: {generateName: import-}, spec: {template: {spec: {containers: [{name: a}]}}}}';
  const [sidecar] = parse(injectText(job).text).spec.template.spec.initContainers;
  expect(sidecar.env).toContainEqual({ name: 'FLYBALL_AGENT', value: 'import' });
});

it("preserves a pod's volumes whose names collide with injected ones", () => {
  const evictable = 'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes';
  const own = ['flyball-identity', 'flyball-state', 'flyball-state-2'].map((name) => ({
    name,
    emptyDir: {},
  }));
  const pod: Pod = {
    metadata: { annotations: { [evictable]: 'flyball-state' } },
    spec: { containers: [{ name: 'agent' }], volumes: own },
  };
  const injection = injectSidecar(pod, PLACE, SETTINGS);
  const after = patched(pod, injection.kind === 'injected' ? injection.patch : []);
  expect(after.spec.volumes?.slice(-own.length)).toEqual(own);
  expect(after.spec.volumes?.map(({ name }) => name)).toEqual([
    'flyball-identity-2',
    'flyball-state-3',
    ...own.map(({ name }) => name),
  ]);
  expect(after.spec.initContainers?.[0]).toMatchObject({
    volumeMounts: [{ name: 'flyball-identity-2' }, { name: 'flyball-state-3' }],
  });
  expect(after.metadata?.annotations).toEqual({ [evictable]: 'flyball-state,flyball-state-3' });
});

// A ResourceQuota on limits.cpu requires a CPU limit on every container, and Kubernetes rejects a request above the
// limit.
it.each<[installation: string | undefined, annotation: string | undefined, request: string, limit?: string]>([
  [undefined, undefined, '50m'],
  ['1', undefined, '50m', '1'],
  [undefined, '0.5', '50m', '500m'],
  ['1', '500m', '50m', '500m'],
  ['1', '20m', '20m', '20m'],
])(
  'with an installation CPU limit of %s and a pod annotation of %s, the sidecar gets request %s and limit %s',
  (...row) => {
    const [cpuLimit, annotation, request, limit] = row;
    const annotations = annotation === undefined ? {} : { 'flyball.dev/sidecar-cpu-limit': annotation };
    const pod: Pod = { metadata: { annotations }, spec: { containers: [{ name: 'agent' }] } };
    const injection = injectSidecar(pod, PLACE, { ...SETTINGS, cpuLimit });
    const after = patched(pod, injection.kind === 'injected' ? injection.patch : []);
    expect(after.spec.initContainers).toEqual([
      expect.objectContaining({
        resources: {
          requests: { cpu: request, memory: '128Mi' },
          limits: { ...(limit !== undefined && { cpu: limit }), memory: '512Mi' },
        },
      }),
    ]);
  },
);

type Asked = {
  readonly label?: string;
  readonly annotation?: string;
  readonly namespace?: string;
  readonly spec?: Partial<Pod['spec']>;
  readonly annotations?: Readonly<Record<string, string>>;
};

function decide({ label, annotation, namespace, spec, annotations }: Asked): string {
  const inject = 'flyball.dev/inject';
  const pod: Pod = {
    metadata: {
      name: 'coder',
      labels: label === undefined ? {} : { [inject]: label },
      annotations: { ...annotations, ...(annotation !== undefined && { [inject]: annotation }) },
    },
    spec: { containers: [{ name: 'agent' }], ...spec },
  };
  const namespaceLabels = namespace === undefined ? {} : { [inject]: namespace };
  const injection = injectSidecar(pod, { namespace: 'agents', namespaceLabels }, SETTINGS);
  if (injection.kind === 'injected') return ['injected', ...injection.warnings].join(': ');
  return `${injection.kind}: ${injection.kind === 'refused' ? injection.problem : injection.reason}`;
}

const NOT_ASKED = 'skipped: no label or annotation requests a sidecar';
const EXPECTED = 'must be one of enabled, disabled, true, false';

describe('pod selection for injection', () => {
  it.each<[Asked, string]>([
    [{}, NOT_ASKED],
    [{ namespace: 'enabled' }, 'injected'],
    [{ namespace: 'disabled' }, NOT_ASKED],
    [{ label: 'enabled' }, 'injected'],
    [{ annotation: 'true' }, 'injected'],
    [{ namespace: 'disabled', annotation: 'true' }, 'injected'],
    [{ namespace: 'enabled', label: 'disabled' }, NOT_ASKED],
    [{ namespace: 'enabled', annotation: 'false' }, NOT_ASKED],
    [{ label: 'enabled', annotation: 'false' }, NOT_ASKED],
    [{ label: 'disabled', annotation: 'true' }, NOT_ASKED],
    [{ annotation: 'enabled' }, 'injected'],
    [{ label: 'true' }, 'injected'],
    [{ namespace: 'true' }, 'injected'],
    [{ label: 'true', annotation: 'enabled' }, 'injected'],
    [{ namespace: 'false' }, NOT_ASKED],
    [{ namespace: 'true', annotation: 'disabled' }, NOT_ASKED],
    [{ namespace: 'enabled', label: 'false' }, NOT_ASKED],
    [{ namespace: 'enabled', label: 'disabled', spec: { hostNetwork: true } }, NOT_ASKED],
    [{ label: 'yes' }, `refused: label flyball.dev/inject: the value "yes" ${EXPECTED}`],
    [{ namespace: 'on' }, `refused: namespace agents: label flyball.dev/inject: the value "on" ${EXPECTED}`],
    [{ annotation: 'Enabled' }, `refused: annotation flyball.dev/inject: the value "Enabled" ${EXPECTED}`],
  ])('%j: %s', (asked, decided) => {
    expect(decide(asked)).toBe(decided);
  });
});

describe('a pod that requests a sidecar', () => {
  it.each<[string, Asked, string]>([
    [
      'gets an error for invalid annotations',
      { annotations: { 'flyball.dev/agent': 'a/b', 'flyball.dev/upstreams': 'mail' } },
      'refused: annotation flyball.dev/agent: the value "a/b" is not a valid name; use up to 63 letters, digits, ".", "_" and "-"; ' +
        'annotation flyball.dev/upstreams: the value "mail" must have the form NAME=URL, such as mail=http://127.0.0.1:9000',
    ],
    [
      'gets a message about an unknown annotation',
      { annotations: { 'flyball.dev/upstream': 'mail=http://mail' } },
      'injected: unknown annotation flyball.dev/upstream; did you mean flyball.dev/upstreams?',
    ],
    [
      'gets a message about an upstream that would prevent its sidecar from starting',
      { annotations: { 'flyball.dev/upstreams': 'oai=https://api.openai.com/v1' } },
      'refused: annotation flyball.dev/upstreams: invalid value "oai=https://api.openai.com/v1": ' +
        'upstream oai points to api.openai.com: name it openai so that its tokens are counted',
    ],
    [
      'gets a message about a CPU limit that Kubernetes would reject',
      { annotations: { 'flyball.dev/sidecar-cpu-limit': 'half' } },
      'refused: annotation flyball.dev/sidecar-cpu-limit: the value "half" must be a Kubernetes quantity, such as 50m or 256Mi',
    ],
    [
      'gets a message about unquoted values',
      { annotations: { 'flyball.dev/inject': true as unknown as string } },
      'refused: annotation flyball.dev/inject: the value true must be a string; put it in quotes',
    ],
    [
      'is rejected if its proxy cannot be determined',
      {
        spec: {
          containers: [{ name: 'agent', env: [{ name: 'HTTPS_PROXY', value: 'http://$(USER)@proxy' }] }],
        },
      },
      'refused: calls from the container agent to any provider would bypass the sidecar, because HTTPS_PROXY refers to USER, which is not defined before it: read the entire value from a Secret',
    ],
    [
      "is warned that its containers can read the sidecar's token",
      { spec: { shareProcessNamespace: true } },
      "injected: containers that share the sidecar's process namespace can read its token and stop it; remove shareProcessNamespace and hostPID",
    ],
    [
      'is rejected with hostNetwork',
      { spec: { hostNetwork: true } },
      "refused: with hostNetwork, the sidecar would listen on the node's ports: remove hostNetwork, or label the pod flyball.dev/inject=disabled to run it without limits",
    ],
    [
      'is rejected on Windows',
      { spec: { os: { name: 'windows' } } },
      'refused: the sidecar does not run on Windows: use a Linux pod, or label the pod flyball.dev/inject=disabled to run it without limits',
    ],
    [
      'gets no sidecar if it mirrors a static pod, even with hostNetwork',
      { annotations: { 'kubernetes.io/config.mirror': 'x' }, spec: { hostNetwork: true } },
      'skipped: this is the mirror of a static pod, which is managed by its node',
    ],
    [
      "must not use the sidecar's name for another container",
      { spec: { containers: [{ name: 'flyball' }] } },
      'refused: the container name flyball is reserved for the sidecar: rename the container',
    ],
  ])('%s', (_rule, asked, decided) => {
    expect(decide({ ...asked, namespace: 'enabled' })).toBe(decided);
  });
});

it('only the sidecar receives webhook keys from their Secret', () => {
  const annotations = { 'flyball.dev/task-webhooks': 'http://127.0.0.1:8080/done' };
  const pod: Pod = { metadata: { name: 'coder', annotations }, spec: { containers: [{ name: 'agent' }] } };
  const injection = injectSidecar(pod, PLACE, SETTINGS);
  const { spec } = patched(pod, injection.kind === 'injected' ? injection.patch : []);
  expect(spec.initContainers?.[0]?.env?.filter(({ name }) => name.includes('WEBHOOK'))).toEqual([
    { name: 'FLYBALL_TASK_WEBHOOKS', value: 'http://127.0.0.1:8080/done' },
    {
      name: 'FLYBALL_TASK_WEBHOOK_KEYS',
      valueFrom: { secretKeyRef: { name: 'flyball-task-webhook', key: 'keys' } },
    },
  ]);
  expect(JSON.stringify(spec.containers)).not.toContain('WEBHOOK');
});
