// The gateways of the chart: what it renders, and what a real API server admits.

import { readFileSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { readAgentPod } from '../../operator/kube/pods/agent-pod.ts';
import { createFolder, type Folder } from '../folder.ts';
import { type ApiServer, startApiServer } from '../operator/kube/api-server/api-server.ts';
import { until } from '../sidecar/until.ts';
import { find, type Manifest, parse, render, template, upgrade } from './chart.ts';

const NAME = 'flyball-gateway';

const ofAgents = (...values: readonly string[]): string =>
  values.map((value) => `gateways.agents.${value}`).join(',');

const EVERYTHING = `networkPolicy.enabled=true,otlp.endpoint=http://otel.example.com:4318,${ofAgents(
  ...['tlsSecret=tls', 'labels.team=a', 'confineCallers=true', 'serviceAccountTokens=true', 'maxReplicas=5'],
  ...['providerKeys.openai=llm/key', 'providerKeys.azure=llm/key', 'upstreamCa=company', 'userKeys=PEM'],
  ...['upstreams.mail=http://mail.tools.svc', 'upstreams.fast=vllm+http://gpu.example.com:8000/v1'],
)}`;

it.each([
  ['by default', 'replicas=2'],
  ['with the values of 0.5', 'gateways=null'],
  ['once it is disabled', 'gateways.agents.enabled=false'],
  ['once its entry is removed', 'gateways.agents=null'],
])('installs no gateway %s', (_, value) => {
  expect(render(value).filter(({ metadata }) => metadata.name.includes('gateway'))).toEqual([]);
});

it.each([
  [['replicas=3'], 'gateways.agents.tlsSecret is required'],
  [['tlsSecret=tls', 'plainHttp=true'], 'cannot be combined'],
  [['tlsSecret=tls', 'maxReplicas=1'], 'must be at least replicas, which is 2'],
  [['tlsSecret=tls', 'labels.app\\.kubernetes\\.io/name=coder'], 'app.kubernetes.io/name is reserved'],
  [['tlsSecret=tls', 'providerKeys.openai=llm'], 'providerKeys'],
  [['tlsSecret=tls', 'replica=3'], 'replica'],
  [
    [
      'tlsSecret=tls',
      'userKeys=PEM',
      'extraEnv[0].name=FLYBALL_USER_KEYS',
      'extraEnv[0].value=https://a.example',
    ],
    'userKeys cannot be combined with FLYBALL_USER_KEYS',
  ],
  [['tlsSecret=tls', 'serviceType=ExternalName'], 'serviceType'],
])('rejects %j', (values, problem) => {
  expect(() => render(ofAgents(...values))).toThrow(problem);
});

it('keeps the values of two gateways apart, and leaves the number of replicas to an autoscaler', () => {
  const own = render(EVERYTHING, 'gateways.shop.plainHttp=true').filter(
    ({ metadata }) => metadata.name === NAME,
  );
  const specsOf = (wanted: string) => own.filter(({ kind }) => kind === wanted).map(({ spec }) => spec);
  expect(specsOf('Service').map(({ ports }) => ports[0].port)).toEqual([443, 80]);
  expect(specsOf('Deployment').map(({ replicas }) => replicas)).toEqual([undefined, 2]);
  expect(specsOf('Deployment').map((spec) => readAgentPod(spec.template))).toMatchObject([
    { isGateway: true, upstreams: { names: ['fast', 'mail'] } },
    { isGateway: true, upstreams: { names: [] } },
  ]);
});

it.each([
  [['tlsSecret=tls'], 'ClusterIP', 'https', undefined],
  [['plainHttp=true'], 'ClusterIP', 'http', undefined],
  [
    [
      'tlsSecret=tls',
      'serviceType=LoadBalancer',
      'appProtocol=HTTPS',
      'serviceAnnotations.example\\.com/lb=internal',
    ],
    'LoadBalancer',
    'HTTPS',
    { 'example.com/lb': 'internal' },
  ],
])('with %j, the Service has the type %s and the protocol %s', (values, type, appProtocol, annotations) => {
  const { metadata, spec } = find(render(ofAgents(...values)), 'Service', NAME);
  expect([spec.type, spec.ports[0].appProtocol, metadata.annotations]).toEqual([
    type,
    appProtocol,
    annotations,
  ]);
});

describe('the keys of users', () => {
  const variableIn = (manifests: readonly Manifest[]): string | undefined =>
    find(manifests, 'Deployment', NAME).spec.template.spec.containers[0].env.find(
      ({ name }: { name: string }) => name === 'FLYBALL_USER_KEYS',
    )?.value;

  it('are mounted unchanged, in the file that the gateway reads', () => {
    const keys = '-----BEGIN PUBLIC KEY-----\n{{ $(A) }}: "b"\n-----END PUBLIC KEY-----';
    const values = JSON.stringify({ agents: { plainHttp: true, userKeys: keys } });
    const manifests = parse(template('--set-json', `gateways=${values}`));
    const { containers, volumes } = find(manifests, 'Deployment', NAME).spec.template.spec;
    const file = variableIn(manifests) ?? '';
    const mount = containers[0].volumeMounts.find(
      ({ mountPath }: { mountPath: string }) => mountPath === dirname(file),
    );
    const { configMap } = volumes.find(({ name }: { name: string }) => name === mount.name);
    expect(find(manifests, 'ConfigMap', configMap.name)).toMatchObject({
      metadata: { namespace: 'agents' },
      data: { [basename(file)]: keys },
    });
  });

  it("of sidecars do not let their users borrow a gateway's provider keys", () => {
    expect(variableIn(render('sidecar.userKeys=PEM', ofAgents('plainHttp=true')))).toBeUndefined();
  });
});

it('allows the replicas of a gateway to reach each other on the port that they listen on', () => {
  const manifests = render(EVERYTHING);
  const { env } = find(manifests, 'Deployment', NAME).spec.template.spec.containers[0];
  const { value } = env.find(({ name }: { name: string }) => name === 'FLYBALL_GATEWAY_PEER_LISTEN');
  const { podSelector, egress } = find(manifests, 'NetworkPolicy', NAME).spec;
  expect(egress).toContainEqual({ to: [{ podSelector }], ports: [{ port: Number(value.split(':')[1]) }] });
});

it('allows egress to upstreams, the collector and the API server', () => {
  expect(find(render(EVERYTHING), 'NetworkPolicy', NAME).spec.egress).toEqual(
    expect.arrayContaining([
      { to: [{ namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'tools' } } }] },
      ...[8000, 4318, 6443].map((port) => ({ ports: [{ port }] })),
    ]),
  );
});

describe('a namespace that enforces sidecars and the restricted Pod Security Standard', () => {
  let server: ApiServer;
  let folder: Folder;
  let gateway: Manifest;

  const CALLER = { 'flyball.dev/gateway-caller': 'true' };
  const AGENT = { name: 'agent', image: 'example.com/agent:1' };

  /** A gateway's pod with these changes. */
  const podOf = (name: string, container = {}, labels = gateway.metadata.labels) => ({
    metadata: { name, labels },
    spec: { ...gateway.spec, containers: [{ ...gateway.spec.containers[0], ...container }] },
  });
  const create = async (body: object, namespace = 'agents', query = '?dryRun=All'): Promise<number> =>
    (await server.call({ method: 'POST', path: `/api/v1/namespaces/${namespace}/pods${query}`, body }))
      .status;

  beforeAll(async () => {
    server = await startApiServer(['--disable-admission-plugins', 'ServiceAccount']);
    const chart = template(
      '--no-hooks',
      '--set',
      `${EVERYTHING},gateways.shop.plainHttp=true,crds.enabled=false`,
    );
    gateway = find(
      parse(chart).filter(({ metadata }) => metadata.namespace === 'agents'),
      'Deployment',
      NAME,
    ).spec.template;
    folder = createFolder({ 'chart.yaml': chart });
    for (const name of ['governance', 'agents', 'shop']) server.kubectl('create', 'namespace', name);
    server.kubectl('label', 'namespace', 'agents', 'shop', 'default', 'flyball.dev/enforce=true');
    server.kubectl('label', 'namespace', 'agents', 'pod-security.kubernetes.io/enforce=restricted');
    server.kubectl('apply', '--filename', folder.pathOf('chart.yaml'));
    // The API server takes a moment to enforce each new policy.
    for (const pod of [podOf('bare', AGENT, {}), podOf('other', AGENT)])
      await until(
        () => create(pod),
        (status) => status === 422,
      );
  });
  afterAll(async () => {
    await server?.stop();
    folder?.remove();
  });

  it('admits a gateway only where the chart has one, and keeps its image', async () => {
    expect(await create(podOf('gateway'), 'default')).toBe(422);
    expect(await create(podOf('gateway'), 'agents', '')).toBe(201);
    server.kubectl('annotate', 'pod/gateway', '-n', 'agents', 'note=1');
    expect(() => server.kubectl('set', 'image', 'pod/gateway', '-n', 'agents', 'flyball=other:1')).toThrow(
      'may not be changed',
    );
  });

  it.each([
    { image: AGENT.image },
    { command: ['node'] },
    { args: ['run'] },
    { env: [] },
    { readinessProbe: { exec: { command: ['node'] } } },
  ])('rejects a gateway with %j', async (change) => {
    expect(await create(podOf('changed', change))).toBe(422);
  });

  it('admits a caller only while a NetworkPolicy confines it', async () => {
    const caller = podOf('caller', AGENT, CALLER);
    expect(await create(caller, 'shop')).toBe(422);
    expect(await create(caller, 'agents', '')).toBe(201);
    expect(() =>
      server.kubectl('label', 'pod/caller', '-n', 'agents', 'flyball.dev/gateway-caller-'),
    ).toThrow('may not be changed');
  });

  it.each(['ingress', 'traefik', 'aws'])('accepts the Ingress of gateway-%s.yaml', async (name) => {
    const text = readFileSync(
      new URL(`../../examples/kubernetes/gateway-${name}.yaml`, import.meta.url),
      'utf8',
    );
    const path = '/apis/networking.k8s.io/v1/namespaces/agents/ingresses?dryRun=All&fieldValidation=Strict';
    const body = find(parse(text), 'Ingress', NAME);
    expect((await server.call({ method: 'POST', path, body })).status).toBe(201);
  });

  it('keeps its pods when the autoscaler is enabled, and in later upgrades', () => {
    const replicasAfter = (...values: readonly string[]): string => {
      upgrade(server.kubeconfig, `crds.enabled=false,${ofAgents('tlsSecret=tls', ...values)}`);
      return server.kubectl('get', 'deployment', NAME, '-n', 'agents', '-o=jsonpath={.spec.replicas}');
    };
    expect([replicasAfter('replicas=3'), replicasAfter('replicas=3', 'maxReplicas=8')]).toEqual(['3', '3']);
    server.kubectl('scale', 'deployment', NAME, '-n', 'agents', '--replicas=6');
    expect([replicasAfter('maxReplicas=8'), replicasAfter()]).toEqual(['6', '2']);
  });
});
