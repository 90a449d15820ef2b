import { expect, it } from 'vitest';
import { parse, stringify } from 'yaml';
import { injectYaml } from '../../../cli/inject/inject-yaml.ts';
import { injectSidecar } from '../../../operator/inject/injection.ts';
import { injectionSettings, PLACE } from '../../operator/inject/settings.ts';

const spec = { containers: [{ name: 'agent', image: 'example.com/agent:1' }] };
const template = { spec };

function resourceOf(type: string, fields: object): string {
  const [apiVersion, kind] = type.split(' ');
  return stringify({ apiVersion, kind, metadata: { name: 'a' }, spec: fields });
}

function inject(text: string) {
  const injected = injectYaml(text, ({ pod }) => injectSidecar(pod, PLACE, injectionSettings()));
  if (injected.kind === 'invalid') throw new Error(injected.problems.join());
  return injected;
}

it.each<[string, object, string[]]>([
  ['argoproj.io/v1alpha1 Rollout', { template }, ['Rollout a']],
  ['agents.x-k8s.io/v1alpha1 Sandbox', { podTemplate: template }, ['Sandbox a']],
  [
    'jobset.x-k8s.io/v1alpha2 JobSet',
    { replicatedJobs: [{ template: { spec: { template } } }] },
    ['JobSet a'],
  ],
  [
    'ray.io/v1 RayJob',
    { rayClusterSpec: { headGroupSpec: { template }, workerGroupSpecs: [{ template }] } },
    [
      'RayJob a (spec.rayClusterSpec.headGroupSpec.template)',
      'RayJob a (spec.rayClusterSpec.workerGroupSpecs[0].template)',
    ],
  ],
  ['example.com/v1 Pool', { podTemplates: [template] }, ['Pool a']],
  ['example.com/v1 Ranks', { ranks: new Map([[0, { template }]]) }, ['Ranks a']],
])('injects each pod template of %s once, and names the agent after the resource', (type, fields, names) => {
  const { text, pods, skipped } = inject(resourceOf(type, fields));
  expect([pods.map(({ found }) => found.resource), skipped]).toEqual([names, []]);
  const json = JSON.stringify(parse(text));
  expect(json.match(/{"name":"FLYBALL_AGENT","value":"a"}/g)).toHaveLength(names.length);
  expect(json.match(/example.com\/agent:1/g)).toHaveLength(names.length);
  expect(inject(text).text).toBe(text);
});

it.each([
  ['metadata', { metadata: null, spec }],
  ['annotations and labels', { metadata: { annotations: null, labels: { team: null } }, spec }],
  [
    'a prefix',
    {
      spec: {
        containers: [{ name: 'a', args: ['claude'], envFrom: [{ prefix: null, secretRef: { name: 'b' } }] }],
      },
    },
  ],
  [
    'valueFrom',
    { spec: { containers: [{ name: 'a', env: [{ name: 'NO_PROXY', value: 'b', valueFrom: null }] }] } },
  ],
])('treats %s without a value as absent', (_, template) => {
  const { text, pods } = inject(resourceOf('apps/v1 Deployment', { template }));
  expect(pods).toMatchObject([{ injection: { kind: 'injected', warnings: [] } }]);
  expect(parse(text).spec.template.spec.initContainers).toMatchObject([{ name: 'flyball' }]);
  expect(text).not.toContain('=null');
});

it.each<[string, object, RegExp]>([
  ['v1 Service', { ports: [] }, /^no pod template found$/],
  ['apps/v1 Deployment', { template: spec }, /^spec.template.containers is not in a standard pod template/],
  ['argoproj.io/v1alpha1 Workflow', { templates: [{ container: {} }] }, /^no pod template found; .* label/],
  ['monitoring.coreos.com/v1 Prometheus', spec, /^spec.containers is not/],
  ['serving.knative.dev/v1 Service', { template }, /^Knative/],
  ['kyverno.io/v1 Policy', { pattern: { template: { spec: { containers: [{ name: '*' }] } } } }, /is not/],
  ['example.com/v1 App', { template: { spec: { containers: [{ name: 'a', env: { A: 'b' } }] } } }, /is not/],
  ['example.com/v1 Names', { template: { spec: { containers: ['a', null] } } }, /is not/],
])('leaves %s unchanged, and says why', (type, fields, reason) => {
  const text = resourceOf(type, fields);
  const skipped = [{ resource: `${type.split(' ')[1]} a`, reason: expect.stringMatching(reason) }];
  expect(inject(text)).toMatchObject({ text, pods: [], skipped });
});

it('names the containers that it skips next to a template, and ignores the status', () => {
  const text = resourceOf('example.com/v1 App', { template, driver: spec });
  expect(inject(`${text}status: ${JSON.stringify({ template })}`)).toMatchObject({
    pods: [{ found: { path: ['spec', 'template'] } }],
    skipped: [{ reason: expect.stringContaining('spec.driver.containers') }],
  });
});

it('finishes on a resource that contains itself', () => {
  expect(inject('kind: Loop\nspec: &a {again: *a}\n').skipped).toHaveLength(1);
});

it('names a no-break space that causes a syntax error', () => {
  expect(
    injectYaml('apiVersion: v1\nkind:\u00a0Pod\nmetadata: {}\n', () => expect.unreachable()),
  ).toMatchObject({
    problems: [expect.stringMatching(/line 2 has .*no-break space/)],
  });
});
