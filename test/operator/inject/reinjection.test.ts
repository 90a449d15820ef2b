// A second injection gives what a first one would give with the same settings and annotations.

import { globSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { injectYaml } from '../../../cli/inject/inject-yaml.ts';
import type { LabelSet } from '../../../core/policy/value/selector.ts';
import { injectSidecar } from '../../../operator/inject/injection.ts';
import type { Container, Pod } from '../../../operator/inject/pod.ts';
import { injectOrUpdate } from '../../../operator/inject/reinjection.ts';
import { patched } from './kubelet.ts';
import { injectionSettings, PLACE } from './settings.ts';

const OLD = { ...injectionSettings(), image: 'example.com/flyball:0' };
const NEW = injectionSettings();

const KEY = { name: 'OPENAI_API_KEY', valueFrom: { secretKeyRef: { name: 'keys', key: 'OPENAI_API_KEY' } } };
const KEYS = { 'flyball.dev/provider-keys': 'openai=keys' };
const GATEWAY = { name: 'OPENAI_BASE_URL', value: 'http://gateway/v1' };

const CONTAINERS: Readonly<Record<string, readonly Partial<Container>[]>> = {
  'no variables': [{}],
  'two base URLs': [{ env: [KEY] }, { env: [GATEWAY, { name: 'TOOL', value: '$(FLYBALL_URL)/upstream/a' }] }],
  envFrom: [{ envFrom: [{ secretRef: { name: 'keys' } }] }],
  'known agents': [
    { command: ['aider'] },
    { command: ['gemini'], envFrom: [{ secretRef: { name: 'keys' } }] },
    {},
  ],
  'its own options': [
    {
      env: [
        { name: 'NO_PROXY', value: 'db' },
        { name: 'NODE_OPTIONS', value: '--trace-warnings' },
        { name: 'PYTHONPATH', valueFrom: { configMapKeyRef: { name: 'a', key: 'path' } } },
        { name: 'JDK_JAVA_OPTIONS', value: '-Xmx1g' },
      ],
    },
  ],
};

const ANNOTATIONS: readonly LabelSet[] = [
  {},
  { 'flyball.dev/capture': 'hooks', 'flyball.dev/decision-log': 'true' },
  { 'flyball.dev/capture': 'all', 'flyball.dev/upstream-timeout': '5m' },
  { 'flyball.dev/forward-proxy': 'true', 'flyball.dev/upstreams': 'mail=http://mail' },
  { 'flyball.dev/task-webhooks': 'http://agent/hooks', 'flyball.dev/upstream-ca': 'cas' },
];

function podOf(containers: readonly Partial<Container>[], annotations: LabelSet = {}): Pod {
  const named = containers.map((each, at) => ({ name: `agent-${at}`, volumeMounts: [], ...each }));
  return { metadata: { name: 'coder', annotations }, spec: { containers: named } };
}

function inject(pod: Pod, settings = NEW) {
  const injection = injectOrUpdate(pod, PLACE, settings);
  if (injection.kind !== 'injected') throw new Error(JSON.stringify(injection));
  return { pod: patched(pod, injection.patch), warnings: injection.warnings };
}

/** Injects the pod with the old image, replaces its annotations, and injects it again. */
function update(original: Pod, annotations: LabelSet) {
  const { pod } = inject(original, OLD);
  const added = Object.entries(pod.metadata?.annotations ?? {}).filter(
    ([key]) => original.metadata?.annotations?.[key] === undefined,
  );
  return inject({
    ...pod,
    metadata: { ...pod.metadata, annotations: { ...Object.fromEntries(added), ...annotations } },
  });
}

it.each(Object.entries(CONTAINERS))(
  'applies new annotations and settings to a pod with %s',
  (_, containers) => {
    const added: readonly LabelSet[] = [...ANNOTATIONS, KEYS, { 'flyball.dev/agent': 'other' }];
    for (const before of ANNOTATIONS)
      for (const after of added)
        expect(update(podOf(containers, before), after), JSON.stringify([before, after])).toEqual(
          inject(podOf(containers, after)),
        );
  },
);

it('keeps the address of a key that the sidecar holds, and warns once it no longer holds it', () => {
  const pod = podOf([{ env: [KEY, GATEWAY] }, {}], KEYS);
  expect(update(pod, KEYS)).toEqual(inject(pod));
  expect(update(pod, {}).warnings).toEqual([expect.stringContaining('no longer holds the key for openai;')]);
});

it("keeps the agent's name, and counts the sidecar once in the pod's resources", () => {
  const original = podOf([{}]);
  const { pod } = inject(
    { ...original, spec: { ...original.spec, resources: { limits: { memory: '1Gi' } } } },
    OLD,
  );
  const after = inject({ ...pod, metadata: { ...pod.metadata, name: 'renamed' } }).pod;
  expect(after.spec).toEqual(JSON.parse(JSON.stringify(pod.spec).replace(OLD.image, NEW.image)));
});

it("updates only the image if a container's own proxy was replaced, and says so", () => {
  const annotations = { 'flyball.dev/forward-proxy': 'true' };
  const original = podOf([{ env: [{ name: 'HTTPS_PROXY', value: 'http://proxy:3128' }] }], annotations);
  const { pod, warnings } = update(original, annotations);
  expect(pod).toEqual(inject(original).pod);
  expect(warnings).toEqual([expect.stringContaining("only the sidecar's image is updated")]);
});

it.each([KEYS, ...ANNOTATIONS.slice(1, -1)])(
  'the webhook warns if %j was set after the injection',
  (annotations) => {
    const { pod } = inject(podOf([{}]));
    expect(injectSidecar({ ...pod, metadata: { annotations } }, PLACE, NEW)).toMatchObject({
      patch: [],
      warnings: [expect.stringContaining('set after the sidecar was injected')],
    });
    expect(injectSidecar(inject(podOf([{}], annotations)).pod, PLACE, NEW).kind).toBe('skipped');
  },
);

/** Edits the sidecar of an injected pod, as a user would in the manifest. */
function edit(pod: Pod, change: (sidecar: Container) => Partial<Container>): Pod {
  const initContainers = pod.spec.initContainers?.map((each) => ({ ...each, ...change(each) })) ?? [];
  return { ...pod, spec: { ...pod.spec, initContainers } };
}

it("keeps the user's additions to the sidecar", () => {
  const add = ({ env, volumeMounts, lifecycle }: Container): Partial<Container> => ({
    env: [...(env ?? []), { name: 'FLYBALL_PRICES', value: '/prices/a.yaml' }, { name: 'TZ', value: 'UTC' }],
    volumeMounts: [...(volumeMounts ?? []), { name: 'prices', mountPath: '/prices' }],
    envFrom: [{ configMapRef: { name: 'settings' } }],
    lifecycle: { ...lifecycle, preStop: { sleep: { seconds: 5 } } },
    livenessProbe: { tcpSocket: { port: 15592 } },
  });
  const original = podOf([{ env: [KEY, GATEWAY] }]);
  const before = { ...OLD, startupWait: 'hook', otlpEndpoint: new URL('http://collector') } as const;
  const { pod, warnings } = inject(edit(inject(original, before).pod, add));
  expect({ pod, warnings }).toEqual({ pod: edit(inject(original).pod, add), warnings: [] });
  expect(injectOrUpdate(pod, PLACE, NEW).kind).toBe('skipped');
});

it("says so if it replaces the sidecar's resources", () => {
  const pod = edit(inject(podOf([{}])).pod, () => ({ resources: { limits: { memory: '2Gi' } } }));
  expect(inject(pod).warnings).toEqual([expect.stringContaining('{"limits":{"memory":"2Gi"}}')]);
});

it('leaves a sidecar that was added by hand unchanged', () => {
  const { spec } = podOf([{}]);
  const initContainers = [{ name: 'flyball', restartPolicy: 'Always', image: 'own' }];
  expect(injectOrUpdate({ spec: { ...spec, initContainers } }, PLACE, NEW).kind).toBe('skipped');
});

it.each(globSync('pods/*.injected.yaml', { cwd: import.meta.dirname }))(
  'changes only the image in %s',
  (file) => {
    const text = readFileSync(new URL(file, import.meta.url), 'utf8');
    const run = (settings: typeof NEW): string => {
      const injected = injectYaml(text, ({ pod }) => injectOrUpdate(pod, PLACE, settings));
      return injected.kind === 'read' ? injected.text : '';
    };
    const toData = (yaml: string) => parseAllDocuments(yaml).map((document) => document.toJS());
    expect(toData(run(OLD))).toEqual(toData(text.replaceAll(NEW.image, OLD.image)));
  },
);
