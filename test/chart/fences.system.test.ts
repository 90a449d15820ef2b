// Tests the chart's fences: their NetworkPolicies, and on a real API server, the pods that they admit.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { applyPatch } from '../../operator/inject/json-patch.ts';
import type { Pod } from '../../operator/inject/pod.ts';
import { findFenceGap } from '../../operator/kube/fence/fence-gaps.ts';
import { injectFenced } from '../../operator/kube/fence/fenced-injection.ts';
import type { NetworkPolicy } from '../../operator/kube/pods/control-route.ts';
import { injectionSettings } from '../operator/inject/settings.ts';
import { type ApiServer, startApiServer } from '../operator/kube/api-server/api-server.ts';
import { until } from '../sidecar/until.ts';
import { find, parse, render, template } from './chart.ts';

const FENCED = [
  'image.repository=example.com/flyball',
  'fences.agents.egress[0].to[0].ipBlock.cidr=10.1.0.0/16',
  'fences.agents.egress[0].ports[0].port=5432',
];

describe('the chart', () => {
  const ALL = [
    ...FENCED,
    'networkPolicy.enabled=true',
    'gateways.agents.plainHttp=true',
    'gateways.agents.confineCallers=true',
  ];
  const dnsRulesOf = (...flags: readonly string[]) =>
    parse(template('--set', ALL.join(), ...flags))
      .flatMap(({ kind, spec }) => (kind === 'NetworkPolicy' && spec.egress) || [])
      .filter(({ ports = [] }) => ports.some(({ protocol }: { protocol?: string }) => protocol === 'UDP'));

  it('names the name servers in every DNS rule, including a cache on the node', () => {
    const rules = dnsRulesOf('--set', 'networkPolicy.dnsNetworks={169.254.20.10/32,10.96.0.10/32}');
    expect(rules).toHaveLength(6);
    for (const { to } of rules)
      expect(to).toMatchObject([
        {
          namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'kube-system' } },
          podSelector: {},
        },
        { ipBlock: { cidr: '169.254.20.10/32' } },
        { ipBlock: { cidr: '10.96.0.10/32' } },
      ]);
  });

  it("names OpenShift's name servers there, and the listed ones", () => {
    const listed = ['--set', 'networkPolicy.dnsNetworks={169.254.0.0/16,10.0.0.2/32}'];
    expect(
      new Set(
        dnsRulesOf('--api-versions', 'security.openshift.io/v1', ...listed).map((rule) =>
          JSON.stringify(rule),
        ),
      ),
    ).toEqual(
      new Set([
        JSON.stringify({
          ports: [53, 5353].flatMap((port) => ['UDP', 'TCP'].map((protocol) => ({ port, protocol }))),
          to: [
            { namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'openshift-dns' } } },
            { ipBlock: { cidr: '10.0.0.2/32' } },
          ],
        }),
      ]),
    );
  });

  it.each([
    ['fences.agents.egress[0].to[0].ipBlock.cidr=10.0.0.0/8', /ports/],
    ['fences.agents.egress[0].ports[0].port=53', /to/],
    [`${FENCED.join()},fences.agents.egress[0].to[0].podSelector.matchlabels.app=db`, /matchlabels/],
    ...['http://vllm.models.svc', 'vllm.models.svc/v1', '10.0.0.0/33', '*'].map((host): [string, RegExp] => [
      `fences.agents.hosts={${host}}`,
      /hosts.*pattern/s,
    ]),
    ['fences.governance.enabled=true', /fences.governance: pods in this namespace get no sidecar/],
    ['fences.agents.enabled=true,hostNetwork=true', /add a rule for port 15590/],
  ])('rejects %s', (values, says) => {
    expect(() => render(values)).toThrow(says);
  });

  it('accepts names, addresses and networks as hosts', () => {
    const hosts = 'tools.svc,*.corp.example,git:8443,10.1.2.3,10.20.0.0/16,fd00::1,fd00::/64,[fd00::2]:443';
    expect(template('--set', `fences.agents.hosts={${hosts}}`)).toContain(hosts);
  });

  it('has no trace of a fence that is turned off', () => {
    expect(template('--set', 'fences.agents.enabled=false')).toBe(template());
  });
});

describe('a fenced namespace', () => {
  const PODS = '/api/v1/namespaces/agents/pods';
  const OPTED_OUT = { labels: { 'flyball.dev/inject': 'disabled' } };
  const BARE: Pod = {
    metadata: { name: 'coder' },
    spec: { serviceAccountName: 'default', containers: [{ name: 'agent', image: 'agent:1' }] },
  };
  const injection = injectFenced(BARE, { namespace: 'agents', namespaceLabels: {} }, injectionSettings());
  const INJECTED = applyPatch(BARE, injection.kind === 'injected' ? injection.patch : []);
  const TOKEN = [{ name: 'flyball-relay', mountPath: '/token' }];
  const manifests = render(...FENCED);
  let server: ApiServer;

  /** Resolves to `created`, or to the rejection. */
  async function create(pod: Pod, change: Partial<Pod['spec']> = {}, query = '?dryRun=All'): Promise<string> {
    const body = { apiVersion: 'v1', kind: 'Pod', ...pod, spec: { ...pod.spec, ...change } };
    const response = await server.call({ method: 'POST', path: PODS + query, body });
    return response.status === 201 ? 'created' : JSON.stringify(response.body);
  }

  beforeAll(async () => {
    server = await startApiServer(['--disable-admission-plugins', 'ServiceAccount', '--allow-privileged']);
    server.kubectl('create', 'namespace', 'agents');
    for (const body of manifests.filter(({ metadata }) => metadata.name === 'limits-fence')) {
      const plural = `${body.kind.toLowerCase().replace(/y$/, 'ie')}s`;
      await server.call({ method: 'POST', path: `/apis/${body.apiVersion}/${plural}`, body });
    }
    await until(
      () => create(BARE),
      (outcome) => outcome.includes('this namespace is fenced'),
    );
  });
  afterAll(() => server?.stop());

  it('has a policy that the operator accepts as the API server stores it', async () => {
    const path = '/apis/networking.k8s.io/v1/namespaces/agents/networkpolicies';
    const { body } = await server.call({
      method: 'POST',
      path,
      body: find(manifests, 'NetworkPolicy', 'flyball-fence'),
    });
    const { env } = find(manifests, 'Deployment', 'limits').spec.template.spec.containers[0];
    const rules = JSON.parse(
      env.find(({ name }: { name: string }) => name === 'FLYBALL_FENCES').value,
    ).agents;
    const pod = { namespace: 'agents', labels: {}, usesRelay: true, isFenceOpen: false };
    expect([rules.length, findFenceGap(pod, { rules, policies: [body as NetworkPolicy] })]).toEqual([
      4,
      undefined,
    ]);
  });

  it('admits an injected pod, the relay, and a pod with the label that opts out', async () => {
    const relay = find(manifests, 'Deployment', 'flyball-relay').spec.template;
    const pods = [
      INJECTED,
      { ...relay, metadata: { ...relay.metadata, name: 'relay' } },
      { ...BARE, metadata: { name: 'db', ...OPTED_OUT } },
    ];
    expect(await Promise.all(pods.map((pod) => create(pod)))).toEqual(['created', 'created', 'created']);
  });

  const [sidecar = { name: '' }] = INJECTED.spec.initContainers ?? [];
  const own = {
    name: 'own',
    projected: { sources: [{ serviceAccountToken: { audience: 'flyball.dev/relay', path: 't' } }] },
  };
  const agent = { name: 'agent', image: 'agent:1' };
  it.each<[string, Partial<Pod['spec']>, RegExp]>([
    [
      "mounts the sidecar's token",
      { containers: [{ ...agent, volumeMounts: TOKEN }] },
      /only the Flyball sidecar/,
    ],
    [
      'mounts it in an init container',
      { initContainers: [sidecar, { ...agent, name: 'a', volumeMounts: TOKEN }] },
      /only the Flyball sidecar/,
    ],
    [
      'projects a token of its own',
      {
        volumes: [...(INJECTED.spec.volumes ?? []), own],
        containers: [{ ...agent, volumeMounts: [{ name: 'own', mountPath: '/t' }] }],
      },
      /only the Flyball sidecar/,
    ],
    [
      'runs another program as the sidecar',
      { initContainers: [{ ...sidecar, command: ['sh'] }] },
      /without the Flyball sidecar/,
    ],
    ['shares its processes', { shareProcessNamespace: true }, /lead out of the fence/],
    ["uses the node's network", { hostNetwork: true }, /lead out of the fence/],
    [
      'is privileged',
      { containers: [{ ...agent, securityContext: { privileged: true } }] },
      /lead out of the fence/,
    ],
  ])('rejects a pod that %s', async (_, change, says) => {
    expect(await create(INJECTED, change)).toMatch(says);
  });

  it('keeps a running pod inside, and its token away from debug containers', async () => {
    expect(await create(INJECTED, {}, '')).toBe('created');
    const patch =
      (change: object, ...flags: readonly string[]) =>
      () =>
        server.kubectl('patch', 'pod/coder', '-n', 'agents', '-p', JSON.stringify(change), ...flags);
    expect(patch({ metadata: OPTED_OUT })).toThrow('may not opt out');
    expect(patch({ metadata: OPTED_OUT }, '--subresource=status')).toThrow('may not opt out');
    expect(patch({ spec: { initContainers: [{ name: 'flyball', image: 'agent:1' }] } })).toThrow(
      'another version',
    );
    expect(
      patch({ spec: { initContainers: [{ name: 'flyball', image: 'example.com/flyball:2' }] } }),
    ).not.toThrow();
    expect(patch({ metadata: { labels: { team: 'a' } } })).not.toThrow();
    const debug = async (fields: object) => {
      const path = `${PODS}/coder/ephemeralcontainers`;
      const { body } = await server.call({ method: 'GET', path });
      const pod = body as Pod;
      const ephemeralContainers = [{ ...agent, name: 'debug', ...fields }];
      return (
        await server.call({
          method: 'PUT',
          path,
          body: { ...pod, spec: { ...pod.spec, ephemeralContainers } },
        })
      ).status;
    };
    expect([
      await debug({ volumeMounts: TOKEN }),
      await debug({ targetContainerName: 'flyball' }),
      await debug({}),
    ]).toEqual([422, 422, 200]);
  });
});
