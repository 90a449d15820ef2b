// Injection properties that hold for any pod.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { allUpstreams } from '../../../cli/local-sidecar/environment.ts';
import { injectSidecar, UNGOVERNED } from '../../../operator/inject/injection.ts';
import type { Container, EnvVariable, Pod } from '../../../operator/inject/pod.ts';
import { injectOrUpdate } from '../../../operator/inject/reinjection.ts';
import { PROVIDERS } from '../../../sidecar/protocol/providers.ts';
import { type ClusterData, environmentOf, patched } from './kubelet.ts';
import { injectionSettings, PLACE } from './settings.ts';

const SETTINGS = injectionSettings();
const EVICTABLE = 'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes';

/** Each provider's base URL variables, highest precedence first. */
const BASE_URLS_OF: Readonly<Record<string, readonly string[]>> = {
  openai: ['OPENAI_BASE_URL', 'OPENAI_API_BASE'],
  anthropic: ['ANTHROPIC_BASE_URL'],
  gemini: ['GOOGLE_GEMINI_BASE_URL'],
};
const BASE_URLS = Object.values(BASE_URLS_OF).flat();
const OURS = [...BASE_URLS, 'NO_PROXY', 'no_proxy', 'FLYBALL_URL', 'FLYBALL_GRPC', 'FLYBALL_RUN'];
const urls = fc.constantFrom(
  '',
  'http://gw/v1',
  'https://other.example/api/',
  'http://$(HOST)/v1',
  'https://u:p@x/',
);
const sources = fc.constantFrom('a', 'b');
const variables: fc.Arbitrary<EnvVariable> = fc.oneof(
  fc.record({ name: fc.constantFrom(...OURS, 'HTTPS_PROXY', 'HOST', 'MODE'), value: urls }),
  fc.record({
    name: fc.constantFrom(...BASE_URLS, 'NO_PROXY', 'KEY'),
    valueFrom: fc.oneof(
      fc.record({ configMapKeyRef: fc.record({ name: sources, key: fc.constantFrom(...BASE_URLS, 'URL') }) }),
      fc.record({ secretKeyRef: fc.record({ name: sources, key: fc.constantFrom(...BASE_URLS, 'URL') }) }),
    ),
  }),
);
const containers = (prefix: string, minLength: number): fc.Arbitrary<Container[]> =>
  fc
    .array(
      fc.record(
        {
          image: fc.constant('agent:1'),
          env: fc.option(fc.uniqueArray(variables, { selector: ({ name }) => name })),
          envFrom: fc.array(
            fc.oneof(
              fc.record({
                configMapRef: fc.record({ name: sources }),
                prefix: fc.constantFrom('', 'OPENAI_'),
              }),
              fc.record({ secretRef: fc.record({ name: sources }) }),
            ),
            { maxLength: 3 },
          ),
        },
        { requiredKeys: ['image'] },
      ),
      { minLength, maxLength: 3 },
    )
    .map((list) => list.map((container, position) => ({ ...container, name: `${prefix}${position}` })));
const anyPods: fc.Arbitrary<Pod> = fc.record({
  metadata: fc.record({ name: fc.constant('coder'), labels: fc.constantFrom({ app: 'coder' }, null) }),
  spec: fc.record(
    {
      containers: containers('agent-', 1),
      initContainers: fc.option(containers('init-', 0)),
      volumes: fc.option(fc.constant([{ name: 'data' }])),
      nodeName: fc.constant('somewhere'),
    },
    { requiredKeys: ['containers'] },
  ),
});
const pods = anyPods.filter((pod) => injectSidecar(pod, PLACE, SETTINGS).kind !== 'refused');
const values = fc.constantFrom('http://gw/v1', 'https://third.example', 'https://api.openai.com/v1');
const keys = fc.dictionary(fc.constantFrom(...BASE_URLS, 'BASE_URL', 'URL', 'NO_PROXY'), values);
const data: fc.Arbitrary<ClusterData> = fc.record({
  'configMap/a': keys,
  'configMap/b': keys,
  'secret/a': keys,
  'secret/b': keys,
});

function injected(pod: Pod): Pod {
  const injection = injectSidecar(pod, PLACE, SETTINGS);
  if (injection.kind !== 'injected') throw new Error(JSON.stringify(injection));
  return patched(pod, injection.patch);
}

function updated(pod: Pod): Pod {
  const injection = injectOrUpdate(injected(pod), PLACE, { ...SETTINGS, image: 'example.com/flyball:2' });
  if (injection.kind !== 'injected') throw new Error(JSON.stringify(injection));
  return patched(injected(pod), injection.patch);
}

function containersOf({ spec }: Pod): Container[] {
  return [...(spec.initContainers ?? []), ...spec.containers].filter(({ name }) => name !== 'flyball');
}

/** The URL that a container's SDKs would call if they read this variable first. */
function destination(env: Record<string, string>, variable: string): string {
  const [provider = '', all = []] =
    Object.entries(BASE_URLS_OF).find(([, variables]) => variables.includes(variable)) ?? [];
  const names = [variable, ...all];
  const url = names.map((name) => env[name]).find((value) => value !== undefined && value !== '');
  // A reference can yield a URL that is not normalized.
  const parsed = url === undefined ? PROVIDERS.find(({ name }) => name === provider)?.url : URL.parse(url);
  const address = trimmed(parsed?.href) ?? '';
  // This provider's SDK appends the API version.
  return provider === 'anthropic' ? address.replace(/(?<=[^:/])\/+v1$/, '') : address;
}

describe('for every pod that is not rejected', () => {
  it('a second injection changes nothing', async () => {
    await fc.assert(
      fc.property(pods, (pod) => {
        expect(injectSidecar(injected(pod), PLACE, SETTINGS).kind).toBe('skipped');
      }),
    );
  });

  it('only the documented variables and annotations change', async () => {
    await fc.assert(
      fc.property(pods, (pod) => {
        const after = injected(pod);
        const theirs = (list: readonly EnvVariable[] | null | undefined): EnvVariable[] =>
          (list ?? []).filter(({ name }) => !OURS.includes(name));
        const bare = ({ metadata, spec }: Pod) => ({
          metadata: {
            ...metadata,
            annotations: { ...metadata?.annotations, [UNGOVERNED]: '', [EVICTABLE]: '' },
          },
          spec: {
            ...spec,
            containers: spec.containers.map((each) => ({ ...each, env: theirs(each.env) })),
            initContainers: (spec.initContainers ?? [])
              .filter(({ name }) => name !== 'flyball')
              .map((each) => ({ ...each, env: theirs(each.env) })),
            volumes: (spec.volumes ?? []).filter(
              ({ name }) => !['flyball-identity', 'flyball-state'].includes(name),
            ),
          },
        });
        expect(bare(after)).toEqual(bare(pod));
        expect(after.spec.initContainers?.[0]?.name).toBe('flyball');
      }),
    );
  });

  it.each([
    ['an injection', injected],
    ['an update', updated],
  ])(
    'after %s, calls reach their original upstream through the sidecar, regardless of ConfigMaps and Secrets',
    async (_, change) => {
      let led = 0;
      await fc.assert(
        fc.property(pods, data, (pod, cluster) => {
          const after = change(pod);
          const sidecar = environmentOf(after.spec.initContainers?.[0] as Container, cluster);
          const upstreams = allUpstreams(sidecar, Number(sidecar.FLYBALL_CONTAINERS ?? 0));
          if (upstreams.kind === 'invalid') return; // Such a sidecar does not start, so it forwards nothing.
          const before = containersOf(pod).map((container) => environmentOf(container, cluster));
          const now = containersOf(after).map((container) => environmentOf(container, cluster));
          for (const variable of BASE_URLS) {
            const addresses = now.map((env) => addressIn(env[variable]));
            led += addresses.length;
            expect(addresses.map((address) => trimmed(upstreams.urls.get(address ?? '')?.href))).toEqual(
              before.map((env) => destination(env, variable)),
            );
          }
        }),
        { numRuns: 1_000 },
      );
      expect(led).toBeGreaterThan(1_000);
    },
  );
});

/** Extracts the upstream address, such as `openai.1`, from a base URL that points to the sidecar. */
function addressIn(url: string | undefined): string | undefined {
  return /^http:\/\/127\.0\.0\.1:15580(?:\/run\/[^/]+)?\/@coder\/([^/]+)/.exec(url ?? '')?.[1];
}

function trimmed(url: string | undefined): string | undefined {
  return url?.replace(/\/+$/, '');
}
