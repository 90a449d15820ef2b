// Checks the amounts documented in docs/kubernetes/sidecars.md#cpu-and-memory-of-sidecars.
// test/operator/kube/api-server/resources.system.test.ts checks that a real API server admits them.

import { describe, expect, it } from 'vitest';
import { injectSidecar } from '../../../operator/inject/injection.ts';
import { type LimitRange, NO_BOUNDS } from '../../../operator/inject/namespace-bounds.ts';
import type { PodSpec, Resources } from '../../../operator/inject/pod.ts';
import { readAmount } from '../../../operator/inject/quantity.ts';
import { patched } from './kubelet.ts';
import { injectionSettings, PLACE } from './settings.ts';

/** Parses requests and limits written as `CPU MEMORY`, where `-` means unset. */
function resourcesOf(requests: string, limits: string): Resources {
  const sides = Object.entries({ requests, limits }).flatMap(([side, text]) => {
    const amounts = text.split(' ').map((amount, at) => [at === 0 ? 'cpu' : 'memory', amount]);
    const stated = amounts.filter(([, amount]) => amount !== '-');
    return stated.length === 0 ? [] : [[side, Object.fromEntries(stated)]];
  });
  return Object.fromEntries(sides);
}

const agent = (requests: string, limits: string): PodSpec => ({
  containers: [{ name: 'agent', resources: resourcesOf(requests, limits) }],
});

const BARE = agent('- -', '- -');

type Items = NonNullable<LimitRange['spec']['limits']>;

function inject(spec: PodSpec, limits: Items = []) {
  const limitRanges = [{ metadata: { name: 'sizes', namespace: 'agents' }, spec: { limits } }];
  const place = { ...PLACE, bounds: { ...NO_BOUNDS, limitRanges } };
  const injection = injectSidecar({ spec }, place, injectionSettings());
  if (injection.kind !== 'injected') return injection;
  const after = patched({ spec }, injection.patch).spec;
  return { sidecar: after.initContainers?.[0]?.resources, pod: after.resources };
}

describe('a sidecar', () => {
  it.each<[string, PodSpec, Items, requests: string, limits: string]>([
    ["gets the installation's default resources", BARE, [], '50m 128Mi', '- 512Mi'],
    ["gets its agent's CPU limit", agent('100m -', '0.5 -'), [], '50m 128Mi', '500m 512Mi'],
    ['gets a CPU limit of at most one core', agent('1 -', '8 -'), [], '50m 128Mi', '1 512Mi'],
    ['gets a CPU limit of at least 250m', agent('10m -', '20m -'), [], '50m 128Mi', '250m 512Mi'],
    [
      'gets no CPU limit if any container has none',
      { ...agent('1 -', '2 -'), initContainers: [{ name: 'fetch' }] },
      [],
      '50m 128Mi',
      '- 512Mi',
    ],
    ['preserves the Guaranteed QoS class', agent('- -', '4 1G'), [], '250m 512Mi', '250m 512Mi'],
    [
      'preserves a Guaranteed QoS class that comes from defaults',
      BARE,
      [{ type: 'Container', default: { cpu: 1, memory: '1Gi' }, defaultRequest: { cpu: 1, memory: '1Gi' } }],
      '250m 512Mi',
      '250m 512Mi',
    ],
    [
      'stays below the LimitRange container maximum',
      agent('50m 64Mi', '100m 128Mi'),
      [{ type: 'Container', max: { cpu: '200m', memory: '256Mi' } }],
      '50m 128Mi',
      '200m 256Mi',
    ],
    [
      'stays above the LimitRange container minimum',
      agent('200m 1Gi', '- -'),
      [{ type: 'Container', min: { cpu: '200m', memory: '1Gi' } }],
      '200m 1Gi',
      '- 1Gi',
    ],
    [
      'requests enough to satisfy the LimitRange ratio',
      agent('500m 1Gi', '1 2Gi'),
      [{ type: 'Container', maxLimitRequestRatio: { cpu: 2, memory: 3 } }],
      '500m 171Mi',
      '1 512Mi',
    ],
    [
      'fits within the remainder of the LimitRange pod maximum',
      agent('100m 256Mi', '900m 768Mi'),
      [{ type: 'Pod', max: { cpu: 1, memory: '1Gi' } }],
      '50m 128Mi',
      '100m 256Mi',
    ],
  ])('%s', (_, spec, limits, ...amounts) => {
    expect(inject(spec, limits)).toEqual({ sidecar: resourcesOf(...amounts) });
  });

  it.each<[string, Resources, Items, Resources]>([
    [
      "grow by the sidecar's resources",
      resourcesOf('1 1Gi', '2 2Gi'),
      [],
      resourcesOf('1050m 1152Mi', '2050m 2560Mi'),
    ],
    ['stay Guaranteed', resourcesOf('- -', '1 1Gi'), [], resourcesOf('1050m 1536Mi', '1050m 1536Mi')],
    [
      'stay the same if a LimitRange prevents growth',
      resourcesOf('- -', '1 1Gi'),
      [{ type: 'Pod', max: { cpu: 1, memory: '1Gi' } }],
      resourcesOf('1 1Gi', '1 1Gi'),
    ],
  ])('is added to a pod with pod-level resources, which %s', (_, resources, limits, pod) => {
    expect(inject({ ...BARE, resources }, limits)).toEqual({
      sidecar: resourcesOf('50m 128Mi', '- 512Mi'),
      pod,
    });
  });

  it.each([
    ['Container', '100Mi', '512Mi'],
    ['Pod', '200Mi', '612Mi'],
  ])('is rejected if a LimitRange leaves it too little memory (%s maximum of %s)', (type, memory, enough) => {
    expect(inject(agent('- -', '- 100Mi'), [{ type, max: { memory } }])).toEqual({
      kind: 'refused',
      problem:
        `the LimitRange sizes caps memory at ${memory} per ${type.toLowerCase()}, which leaves too little for the sidecar: ` +
        `kubectl patch limitrange sizes -n agents --type json -p '[{"op":"replace","path":"/spec/limits/0/max/memory","value":"${enough}"}]'`,
    });
  });
});

it.each<['cpu' | 'memory', string | number, number | undefined]>([
  ['cpu', 1.1, 1_100],
  ['cpu', '.5', 500],
  ['cpu', '100u', 1],
  ['memory', '1.5Gi', 1_610_612_736],
  ['memory', '129e6', 129_000_000],
  ['memory', '1E', 1e18],
  ['memory', '400m', 1],
  ['memory', '1e999', undefined],
  ['memory', 'much', undefined],
])('parses the %s quantity %s as %s', (resource, text, amount) => {
  expect(readAmount(resource, text)).toBe(amount);
});
