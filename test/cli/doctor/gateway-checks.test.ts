// What the doctor reports about a gateway and its callers.

import { expect, it } from 'vitest';
import { diagnose } from '../../../cli/doctor/checks.ts';
import { governedPods } from '../../../cli/doctor/components.ts';
import { decide } from '../../../cli/doctor/injection-checks.ts';
import type { PodResource } from '../../../cli/doctor/resources.ts';
import { agentPod, barePod, HEALTHY, limitOf, ownPod, policyOf } from './healthy-cluster.ts';

/** The policy selects `app=review`. The pod has the name of the one sidecar that is connected. */
function gateway(app: string, ready = true): PodResource {
  const labels = { app, 'app.kubernetes.io/component': 'gateway', 'flyball.dev/inject': 'disabled' };
  const { metadata, spec, status } = agentPod({ labels, sidecar: { ready } });
  return {
    metadata,
    spec: { containers: spec.initContainers ?? [] },
    status: { phase: 'Running', containerStatuses: status?.initContainerStatuses ?? [] },
  };
}

const CALLER = barePod({ labels: { 'flyball.dev/gateway-caller': 'true' } });

const checksOf = (...pods: readonly PodResource[]): readonly string[] =>
  diagnose({ ...HEALTHY, pods: [ownPod('operator'), ownPod('etcd'), ...pods] }).map(({ check }) => check);

it('reports a gateway that no policy selects, until it has the labels of the policy', () => {
  expect(checksOf(gateway('other'), CALLER)).toEqual(['gateway-without-policy', 'gateway-not-selected']);
  expect(checksOf(gateway('review'), CALLER)).toEqual([]);
});

it.each([
  ['kb=http://kb.tools/mcp', []],
  ['mail=http://mail.tools', [/contains "kb".*chart value gateways\.agents\.upstreams/]],
])('compares the limits on tool servers with the upstreams of a gateway: %s', (value, expected) => {
  const pod = gateway('review');
  const containers = (pod.spec?.containers ?? []).map((container) => ({
    ...container,
    env: [...(container.env ?? []), { name: 'FLYBALL_UPSTREAMS', value }],
  }));
  const limits = [limitOf('calls', 600, { match: { upstreams: ['kb'] } })];
  const spec = { selector: { matchLabels: { app: 'review' } }, limits, longRunning: [{ tools: ['report'] }] };
  const pods = [ownPod('operator'), ownPod('etcd'), { ...pod, spec: { containers } }];
  const found = diagnose({ ...HEALTHY, pods, policies: [policyOf('review', spec)] });
  expect(found.map((finding) => JSON.stringify(finding).replaceAll('\\"', '"'))).toEqual(
    expected.map((pattern) => expect.stringMatching(pattern)),
  );
});

it('reports a replica that is not ready', () => {
  expect(checksOf(gateway('review', false))).toEqual(['sidecar-not-ready']);
});

it('a labelled caller gets no sidecar from its namespace', () => {
  expect(decide(HEALTHY, CALLER).kind).toBe('skipped');
});

it('a caller that gets a sidecar is warned that its calls count twice', () => {
  const env = [{ name: 'OPENAI_BASE_URL', value: 'https://flyball-gateway/openai/v1' }];
  expect(decide(HEALTHY, { ...barePod(), spec: { containers: [{ name: 'agent', env }] } })).toMatchObject({
    warnings: [expect.stringContaining('counts each call twice')],
  });
});

it('leaves upgrading and removing a gateway to Helm', () => {
  expect(governedPods({ pods: [gateway('review')] })).toEqual([]);
});
