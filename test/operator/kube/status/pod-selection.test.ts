// Which pods without a sidecar keep a policy from being enforced, and what its status says of the others.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import type { LabelSet } from '../../../../core/policy/value/selector.ts';
import { conditionOf, type Resource } from '../../../../operator/kube/api/resource.ts';
import { byNamespace, readAgentPod } from '../../../../operator/kube/pods/agent-pod.ts';
import {
  type PolicyResource,
  readPolicyResource,
} from '../../../../operator/kube/policies/policy-resource.ts';
import { toPolicyStatus } from '../../../../operator/kube/status/policy-status.ts';
import { allow, readPolicy } from '../sample-policies.ts';

const INJECT = 'flyball.dev/inject';

/** `place`: NAMESPACE/NAME. */
function pod(place: string, container: Resource = {}, metadata: Resource = {}): Resource {
  const [namespace, name] = place.split('/');
  return {
    metadata: { namespace, name, labels: { team: 'a' }, ...metadata },
    spec: { containers: [{ name, image: 'example.com/app:1', ...container }] },
  };
}

const GOVERNED = { ...pod('agents/coder'), spec: { initContainers: [{ name: 'flyball' }] } };
const KEY = { env: [{ name: 'OPENAI_API_KEY' }] };
const POSTGRES = { image: 'registry.example.com:5000/library/postgres:17@sha256:12' };
const OPTED_OUT = { labels: { team: 'a', [INJECT]: 'disabled' } };

const ANY = readPolicy(allow(1));
const TEAM = readPolicy(allow(1, { selector: { matchLabels: { team: 'a' } } }));
const EXAMPLE = readPolicyResource(
  'ClusterRateLimitPolicy',
  parse(readFileSync(new URL('../../../../examples/policies/cluster.yaml', import.meta.url), 'utf8')),
);

/** `wish`: the label of the namespace agents. */
function enforcedOf(policy: PolicyResource, pods: readonly Resource[], wish?: string): string {
  const namespaces = ['agents', 'flyball', 'kube-system', 'shop'].map((name): [string, LabelSet] => [
    name,
    {
      'kubernetes.io/metadata.name': name,
      ...(name === 'agents' && wish !== undefined && { [INJECT]: wish }),
    },
  ]);
  const view = {
    policies: [],
    ownerless: new Set<number>(),
    revisionOf: () => 7,
    namespaceLabels: new Map(namespaces),
    pods: byNamespace(pods.map((each) => ({ ...readAgentPod(each), enforced: 7 }))),
  };
  const { status, message } = conditionOf(toPolicyStatus(policy, view, 0), 'Enforced');
  return `${status} ${String(message).split('. ')[0]}`;
}

it.each([
  ['without', ANY],
  ['with', TEAM],
])('a policy %s a selector says that no pod of its namespace has a sidecar, and names no database', (_, policy) => {
  expect(enforcedOf(policy, [pod('agents/coder'), pod('agents/db', POSTGRES)])).toBe(
    'False 1 of 1 pods have no sidecar: agents/coder; no pod has a sidecar in the namespace agents; left out: databases',
  );
});

it('the example for the whole cluster is enforced beside pods that are no agents, and says what it leaves out', () => {
  const others = [
    ...[pod('agents/db', POSTGRES), pod('agents/web', {}, OPTED_OUT), pod('shop/cart')],
    ...[pod('flyball/operator', {}, OPTED_OUT), pod('kube-system/dns')],
  ];
  expect(enforcedOf(EXAMPLE, [GOVERNED, ...others], 'enabled')).toBe(
    'True 1/1 sidecars at revision 7; no pod has a sidecar in the namespace shop; left out: pods that opted out, databases, pods that ask for no sidecar',
  );
});

it.each<[string, PolicyResource, Resource, string?]>([
  ['started before its namespace was labelled', ANY, pod('agents/x'), 'enabled'],
  ['has a label that the policy asks for', TEAM, pod('agents/x')],
  ['has the key of a provider', EXAMPLE, pod('shop/x', KEY)],
  ['has such a key and the image of a database', ANY, pod('agents/x', { ...POSTGRES, ...KEY })],
  ['is only named after a database', TEAM, pod('agents/x', { image: 'postgres-agent:1' })],
  [
    'opts in where its namespace opts out',
    ANY,
    pod('agents/x', {}, { annotations: { [INJECT]: 'true' } }),
    'disabled',
  ],
  ['opts out by a value that means nothing', ANY, pod('agents/x', {}, { labels: { [INJECT]: 'off' } })],
])('a pod without a sidecar is an error when it %s', (_, policy, bare, wish = undefined) => {
  expect(enforcedOf(policy, [GOVERNED, bare], wish)).toMatch(/^False 1 of 2 pods have no sidecar: \w+\/x/);
});

it.each<[string, PolicyResource, Resource, string?]>([
  ['opts out by its label', TEAM, pod('agents/x', KEY, OPTED_OUT), 'enabled'],
  [
    'opts out by its annotation',
    TEAM,
    pod('agents/x', KEY, { annotations: { [INJECT]: 'false' } }),
    'enabled',
  ],
  ['is in a namespace that opts out', TEAM, pod('agents/x', KEY), 'disabled'],
  ['has the port of a database', TEAM, pod('agents/x', { ports: [{ containerPort: 5432 }] }), 'enabled'],
  ['is a static pod', TEAM, pod('agents/x', {}, { annotations: { 'kubernetes.io/config.mirror': 'a' } })],
  ['runs beside one that opted in, and nothing names it', ANY, pod('agents/x')],
])('a pod without a sidecar is no error when it %s', (_, policy, bare, wish = undefined) => {
  expect(enforcedOf(policy, [GOVERNED, bare], wish)).toMatch(/^True 1\/1 sidecars/);
});
