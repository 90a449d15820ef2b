// Checks for policies that are invalid, select no pod, or probably do not do what their authors meant.

import { toDuration } from '../../core/common/duration.ts';
import { listOf, mapOf } from '../../core/common/plain-value.ts';
import { didYouMean } from '../../core/policy/did-you-mean.ts';
import { type LabelSet, type Selector, toSelectorText } from '../../core/policy/value/selector.ts';
import { warnAboutPartitions } from '../../core/policy/warnings/partition-warnings.ts';
import {
  describeGeneralRules,
  TOOLS_PAGE,
  warnAboutTools,
} from '../../core/policy/warnings/tool-warnings.ts';
import { POD_KEYS, readPodKey } from '../../operator/inject/pod-keys.ts';
import { conditionOf, type Resource } from '../../operator/kube/api/resource.ts';
import { confirmedMsOf, findUnconfirmed } from '../../operator/kube/status/confirmation.ts';
import { UNINSTALLED } from '../../operator/kube/status/uninstalled-status.ts';
import { findIdleFields, findUnknownUpstreams } from '../run/output/idle-tool-rules.ts';
import type { Check, CheckFinding, ClusterSnapshot } from './check.ts';
import { COMPONENT_LABEL, clusterTimeOf, operatorsOf } from './components.ts';
import { type SelectingPolicy, selectingPolicies } from './policy-pods.ts';
import { whereOf, wordsOf } from './policy-words.ts';

const notAccepted: Check = {
  name: 'policy-not-accepted',
  title:
    'An invalid policy was stored while no operator was available to validate it: the previous version stays active.',
  severity: 'mistake',
  find: ({ policies }) =>
    policies.flatMap((resource) => {
      const accepted = listOf(mapOf(resource.status).conditions)
        .map(mapOf)
        .find(({ type }) => type === 'Accepted');
      if (accepted?.status !== 'False') return [];
      return [
        {
          where: whereOf(resource),
          problem: `the policy is not active: ${accepted.message}`,
          fix: `kubectl edit ${wordsOf(resource)}`,
        },
      ];
    }),
};

const selectsNothing: Check = {
  name: 'policy-selects-nothing',
  title: 'A policy selects no pod, perhaps because of a typo.',
  severity: 'mistake',
  find: (cluster) =>
    selectingPolicies(cluster)
      .filter(({ pods, leftOut, policy }) => pods.length + leftOut.length === 0 && policy.selector.length > 0)
      .map(({ resource, policy }) => {
        const labels = cluster.pods
          .filter(({ metadata }) => policy.namespace === undefined || metadata.namespace === policy.namespace)
          .map(({ metadata }) => metadata.labels ?? {});
        const typo = findTypo(policy.selector, labels);
        const meant = typo === undefined ? '' : `, but some have ${typo.meant.join('=')}`;
        return {
          where: whereOf(resource),
          problem: `no pod has the labels ${toSelectorText(policy.selector)}${meant}`,
          ...(typo === undefined
            ? {
                note: "start the agents, or change the policy's selector",
                fix: `kubectl edit ${wordsOf(resource)}`,
              }
            : { fix: toPatch(resource, typo) }),
        };
      }),
};

const unmatched: Check = {
  name: 'policy-part-without-effect',
  title:
    'A policy names a model, upstream, agent or label that matches nothing, or it has an expired override or stop.',
  severity: 'risk',
  // Rely on the status written by the operator, which also takes names in the usage history into account.
  find: (cluster) =>
    cluster.policies.flatMap((resource) => {
      const { status, message, observedGeneration } = conditionOf(mapOf(resource.status), 'Warning');
      if (status !== 'True' || observedGeneration !== mapOf(resource.metadata).generation) return [];
      // `tools-not-covered` reports most unknown upstreams too.
      const reported = uncoveredTools
        .find({ ...cluster, policies: [resource] })
        .map(({ problem }) => subjectOf(problem));
      return String(message)
        .split('; ')
        .filter((problem) => !reported.includes(subjectOf(problem)))
        .map((problem) => ({ where: whereOf(resource), problem, fix: `kubectl edit ${wordsOf(resource)}` }));
    }),
};

const partitioned: Check = {
  name: 'limit-per-caller-only',
  title:
    'A policy limits each user or session, but not their total: agents can evade the limit by inventing user or session names.',
  severity: 'risk',
  find: (cluster) =>
    selectingPolicies(cluster)
      .filter(({ policy }) => warnAboutPartitions(policy).length > 0)
      .map(({ resource }) => ({
        where: whereOf(resource),
        problem: 'an agent that uses N user or session names can spend N times the limit',
        note: 'add a limit with the same unit whose per includes neither user nor session',
        fix: `kubectl edit ${wordsOf(resource)}`,
      })),
};

const uncoveredTools: Check = {
  name: 'tools-not-covered',
  title: 'A tool rule may cover more or fewer tools than intended, or matches no tools.',
  severity: 'risk',
  find: (cluster) =>
    selectingPolicies(cluster).flatMap((selecting) => [
      ...[...warnAboutTools(selecting.policy), describeGeneralRules(selecting.policy) ?? []]
        .flat()
        .map((problem) => ({
          where: whereOf(selecting.resource),
          problem,
          note: `see ${TOOLS_PAGE}`,
          fix: `kubectl edit ${wordsOf(selecting.resource)}`,
        })),
      ...findIdleRules(selecting, cluster),
    ]),
};

const unconfirmed: Check = {
  name: 'status-unconfirmed',
  title:
    'No operator has confirmed the status of policies for over a minute: their `ENFORCED` column may be out of date.',
  severity: 'risk',
  find: (cluster) => {
    const nowMs = clusterTimeOf(cluster);
    const policies = cluster.policies
      .map((resource) => ({ resource, status: mapOf(resource.status) }))
      .filter(({ status }) => conditionOf(status, 'Enforced').reason !== UNINSTALLED);
    const [oldest, ...others] = findUnconfirmed(policies, nowMs);
    if (oldest === undefined) return [];
    const more = others.length === 0 ? '' : `, and confirmation is overdue for ${others.length} more`;
    const namespace = operatorsOf(cluster)[0]?.metadata.namespace ?? 'flyball';
    return [
      {
        where: whereOf(oldest.resource),
        problem: `the policy status was last confirmed ${toDuration(nowMs - confirmedMsOf(oldest.status))} ago${more}`,
        note: 'an operator must reach both etcd and the API server to confirm the status; its logs show which is failing',
        fix: `kubectl logs -l ${COMPONENT_LABEL}=operator -n ${namespace} --tail=20`,
      },
    ];
  },
};

export const POLICY_CHECKS: readonly Check[] = [
  notAccepted,
  selectsNothing,
  unmatched,
  partitioned,
  uncoveredTools,
  unconfirmed,
];

/** Returns the part of a warning that names the field and its value. */
function subjectOf(warning: string): string {
  return warning.replace(/, which .*/, '');
}

function findIdleRules(
  { resource, policy, pods }: SelectingPolicy,
  cluster: ClusterSnapshot,
): CheckFinding[] {
  if (pods.length === 0) return [];
  const { key } = POD_KEYS.upstreams;
  const selected = new Set(pods.map(({ namespace, name }) => `${namespace}/${name}`));
  const annotated = cluster.pods.flatMap(({ metadata: { namespace, name, annotations } }) =>
    selected.has(`${namespace}/${name}`) ? [annotations ?? {}] : [],
  );
  const gateways = pods.filter(({ isGateway }) => isGateway);
  // With the forward proxy enabled, any host may be a tool server or an upstream.
  if (annotated.some((annotations) => annotations[POD_KEYS.forwardProxy.key] === 'true')) return [];
  const given = annotated.flatMap((annotations) => {
    const read = readPodKey(POD_KEYS.upstreams, annotations);
    return read?.kind === 'valid' ? [...read.value.keys()] : [];
  });
  given.push(...gateways.flatMap(({ upstreams }) => upstreams?.names ?? []));
  const [gateway] = gateways;
  const place = gateway
    ? `the chart value gateways.${gateway.namespace}.upstreams`
    : `the pod annotation ${key}`;
  const idleFields = findIdleFields(policy, given, 'its agents use gRPC or flyball mcp');
  return [
    ...idleFields.map((sentence) => `${sentence}: none of its pods has a tool server`),
    ...findUnknownUpstreams(policy, given),
  ].map((problem) => ({
    where: whereOf(resource),
    problem,
    note: `list tool servers in ${place}, or change the rule; see ${TOOLS_PAGE}`,
    fix: `kubectl edit ${wordsOf(resource)}`,
  }));
}

type Typo = { readonly key: string; readonly meant: readonly [key: string, value: string] };

/**
 * Finds the first likely typo in a selector. A requirement is a likely typo if it matches no pod but closely resembles
 * an existing pod label.
 */
function findTypo(selector: Selector, pods: readonly LabelSet[]): Typo | undefined {
  for (const requirement of selector) {
    if (
      requirement.operator !== 'In' ||
      pods.some((labels) => requirement.values.includes(labels[requirement.key] ?? ''))
    )
      continue;
    const { key, values } = requirement;
    const value = values[0] ?? '';
    const keys = [...new Set(pods.flatMap((labels) => Object.keys(labels)))];
    const meantKey = keys.includes(key) ? key : didYouMean(key, keys);
    if (meantKey === undefined) continue;
    const meantValue = didYouMean(value, [...new Set(pods.flatMap((labels) => labels[meantKey] ?? []))]);
    if (meantValue !== undefined) return { key, meant: [meantKey, meantValue] };
  }
  return undefined;
}

function toPatch(resource: Resource, { key, meant: [meantKey, value] }: Typo): string {
  const matchLabels = { ...(key !== meantKey && { [key]: null }), [meantKey]: value };
  const { selector } = mapOf(resource.spec);
  return Object.hasOwn(mapOf(mapOf(selector).matchLabels), key)
    ? `kubectl patch ${wordsOf(resource)} --type=merge -p '${JSON.stringify({ spec: { selector: { matchLabels } } })}'`
    : `kubectl edit ${wordsOf(resource)}`;
}
