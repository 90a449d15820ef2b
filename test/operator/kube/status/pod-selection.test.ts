// Which pods without a sidecar keep a policy from being enforced, and what its status reports about the others.

import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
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

/** `place` is NAMESPACE/NAME. */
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

const OWN = { labels: { ...OPTED_OUT.labels, 'app.kubernetes.io/name': 'flyball' } };

const ANY = readPolicy(allow(1));
const TEAM = readPolicy(allow(1, { selector: { matchLabels: { team: 'a' } } }));
const EXEMPTING = readPolicy(
  allow(1, { selector: { matchExpressions: [{ key: INJECT, operator: 'NotIn', values: ['disabled'] }] } }),
);
const EXAMPLE = readPolicyResource(
  'ClusterRateLimitPolicy',
  parse(readFileSync(new URL('../../../../examples/policies/cluster.yaml', import.meta.url), 'utf8')),
);

/** `wish` is the value of the injection label on the namespace `agents`. */
function statusOf(policy: PolicyResource, pods: readonly Resource[], wish?: string): Resource {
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
    warningsOf: () => ({ names: [], expired: [] }),
    revisionOf: () => 7,
    namespaceLabels: new Map(namespaces),
    pods: byNamespace(pods.map((each) => ({ ...readAgentPod(each), enforced: 7 }))),
  };
  return toPolicyStatus(policy, view, 0);
}

/** The status of the condition, and the first sentence of its message. */
function enforcedOf(policy: PolicyResource, pods: readonly Resource[], wish?: string): string {
  const { status, message } = conditionOf(statusOf(policy, pods, wish), 'Enforced');
  return `${status} ${String(message).split('. ')[0]}`;
}

it.each([
  ['without', ANY],
  ['with', TEAM],
])(
  'a policy %s a selector reports that no pod in its namespace has a sidecar, and does not list database pods',
  (_, policy) => {
    expect(enforcedOf(policy, [pod('agents/coder'), pod('agents/db', POSTGRES)])).toBe(
      'False 1 of 1 pods have no sidecar: agents/coder; no pod has a sidecar in the namespace agents; excluded: databases',
    );
  },
);

it.each([
  ['true', 'enabled'],
  ['false', 'disabled'],
])('%s means %s in a namespace label, a pod label and an annotation', (one, other) => {
  const statusesOf = (value: string): Resource[] => [
    statusOf(ANY, [GOVERNED, pod('agents/x')], value),
    ...['labels', 'annotations'].map((kind) =>
      statusOf(ANY, [GOVERNED, pod('agents/x', {}, { [kind]: { [INJECT]: value } })]),
    ),
  ];
  expect(statusesOf(one)).toEqual(statusesOf(other));
});

it('the cluster-wide example is enforced alongside non-agent pods and reports what it excludes', () => {
  const others = [
    ...[pod('agents/db', POSTGRES), pod('agents/web', {}, OPTED_OUT), pod('shop/cart')],
    ...[pod('flyball/operator', {}, OWN), pod('kube-system/dns')],
  ];
  expect(enforcedOf(EXAMPLE, [GOVERNED, ...others], 'enabled')).toBe(
    'True 1/1 sidecars at revision 7; no pod has a sidecar in the namespace shop; excluded: 1 pod that opted out (agents/web), databases, pods that do not request a sidecar',
  );
});

it.each<[string, PolicyResource, Resource, string?]>([
  ['started before its namespace was labelled', ANY, pod('agents/x'), 'enabled'],
  ['has a label that the policy selects', TEAM, pod('agents/x')],
  ['has a provider API key', EXAMPLE, pod('shop/x', KEY)],
  ['has a provider API key and a database image', ANY, pod('agents/x', { ...POSTGRES, ...KEY })],
  ['is only named after a database', TEAM, pod('agents/x', { image: 'postgres-agent:1' })],
  [
    'opts in although its namespace opts out',
    ANY,
    pod('agents/x', {}, { annotations: { [INJECT]: 'true' } }),
    'disabled',
  ],
  ['opts out with an invalid value', ANY, pod('agents/x', {}, { labels: { [INJECT]: 'off' } })],
])('a pod without a sidecar is an error when it %s', (_, policy, bare, wish = undefined) => {
  expect(enforcedOf(policy, [GOVERNED, bare], wish)).toMatch(/^False 1 of 2 pods have no sidecar: \w+\/x/);
});

it.each<[string, PolicyResource, Resource, string?]>([
  ['is a database that opts out', TEAM, pod('agents/x', POSTGRES, OPTED_OUT), 'enabled'],
  ['is an agent that opts out, and the selector excludes it', EXEMPTING, pod('agents/x', KEY, OPTED_OUT)],
  ['exposes a database port', TEAM, pod('agents/x', { ports: [{ containerPort: 5432 }] }), 'enabled'],
  ['is a static pod', TEAM, pod('agents/x', {}, { annotations: { 'kubernetes.io/config.mirror': 'a' } })],
  ['runs alongside a pod that opted in, and no selector names it', ANY, pod('agents/x')],
])('a pod without a sidecar is not an error when it %s', (_, policy, bare, wish = undefined) => {
  expect(enforcedOf(policy, [GOVERNED, bare], wish)).toMatch(/^True 1\/1 sidecars/);
});

describe.each<[string, Resource, string]>([
  ['its label', OPTED_OUT, 'enabled'],
  ['its annotation', { annotations: { [INJECT]: 'false' } }, 'enabled'],
  ['its namespace', {}, 'disabled'],
])('a pod that opts out by %s', (_, metadata, wish) => {
  it('sets Enforced=False if it is an agent, and is counted and listed with the fix', () => {
    const status = statusOf(TEAM, [GOVERNED, pod('agents/x', KEY, metadata)], wish);
    expect(status.targets).toEqual({ pods: 2, injected: 1, enforcing: 1 });
    expect(conditionOf(status, 'Enforced')).toMatchObject({
      status: 'False',
      reason: 'PodsOptedOut',
      message: expect.stringMatching(
        /^1 of 2 pods opted out .*: agents\/x\. Label .*inject=enabled.*selector/,
      ),
    });
  });

  it("sets Enforced=False if it is the policy's only agent", () => {
    expect(enforcedOf(TEAM, [pod('agents/x', KEY, metadata)], wish)).toMatch(/^False 1 of 1 pods opted out/);
  });

  it('leaves Enforced=True if it does not appear to be an agent, and is counted and listed', () => {
    expect(enforcedOf(TEAM, [GOVERNED, pod('agents/x', {}, metadata)], wish)).toBe(
      'True 1/1 sidecars at revision 7; excluded: 1 pod that opted out (agents/x)',
    );
  });
});

it("an agent cannot avoid detection by using Flyball's labels or a database image", () => {
  const hidden = [pod('agents/x', KEY, OWN), pod('agents/y', { ...POSTGRES, ...KEY }, OPTED_OUT)];
  expect(enforcedOf(TEAM, [GOVERNED, ...hidden])).toMatch(/^False 2 of 3 pods opted out/);
});

it('the status suggests restarting a pod that started during an outage, and still lists a pod that opted out', () => {
  const status = statusOf(TEAM, [pod('agents/late', KEY), pod('agents/x', KEY, OPTED_OUT)], 'enabled');
  expect(conditionOf(status, 'Enforced')).toMatchObject({
    reason: 'PodsNotInjected',
    message: expect.stringMatching(
      /no sidecar: agents\/late; 1 of 2 pods opted out .*agents\/x.*\. Restart /,
    ),
  });
});

it('a terminating pod without a sidecar counts as running, because it can make calls during its grace period', () => {
  const ending = pod('agents/x', KEY, { deletionTimestamp: '2026-01-01T00:00:00Z' });
  expect(readAgentPod({ ...ending, status: { phase: 'Running' } }).isRunning).toBe(true);
  expect(readAgentPod({ ...ending, status: { phase: 'Failed' } }).isRunning).toBe(false);
});

describe('with a gateway', () => {
  const gateway = (labels: LabelSet = {}): Resource =>
    pod(
      'agents/gateway',
      { name: 'flyball' },
      { labels: { [INJECT]: 'disabled', 'app.kubernetes.io/component': 'gateway', ...labels } },
    );
  const caller = (variables: Record<string, string>): Resource =>
    pod('agents/function', { env: Object.entries(variables).map(([name, value]) => ({ name, value })) });
  const OPENAI = { OPENAI_BASE_URL: 'https://flyball-gateway.agents.svc/openai/v1', OPENAI_API_KEY: 'token' };

  it.each([
    ['its base URL', caller(OPENAI)],
    [
      'a short host name',
      caller({ GOOGLE_GEMINI_BASE_URL: 'http://flyball-gateway/gemini', GEMINI_API_KEY: 'token' }),
    ],
    [
      'its label',
      pod('agents/function', KEY, { labels: { team: 'a', 'flyball.dev/gateway-caller': 'true' } }),
    ],
  ])('a caller that is recognized by %s is governed if the policy selects the gateway', (_, calling) => {
    expect(enforcedOf(TEAM, [gateway({ team: 'a' }), calling])).toBe('True 1/1 sidecars at revision 7');
    expect(conditionOf(statusOf(TEAM, [gateway(), calling]), 'Enforced')).toMatchObject({
      status: 'False',
      reason: 'GatewayNotSelected',
    });
  });

  it.each([
    ['calls another provider directly', { ANTHROPIC_API_KEY: 'key' }, 'have no sidecar'],
    [
      'calls a host with a similar name',
      { OPENAI_BASE_URL: 'https://flyball-gateway.example.com/v1' },
      'have no sidecar',
    ],
    [
      "calls another namespace's gateway",
      { OPENAI_BASE_URL: 'https://flyball-gateway.shop:443/openai/v1' },
      'call a gateway',
    ],
  ])('a policy is not enforced for a pod that %s', (_, variables, problem) => {
    expect(enforcedOf(ANY, [gateway(), caller({ ...OPENAI, ...variables })])).toContain(
      `False 1 of 2 pods ${problem}`,
    );
  });
});
