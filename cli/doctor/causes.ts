// Identifies findings that are symptoms of other findings, so that they do not obscure the root cause.

import { POD_KEYS } from '../../operator/inject/pod-keys.ts';
import type { Diagnosis } from './check.ts';

/**
 * A dependency between checks. If the `cause` check fails, the findings of the `effects` checks are either symptoms of
 * that failure or cannot be fixed before it.
 */
type Consequence = {
  readonly cause: string;
  readonly effects: readonly string[];
  /** Restricts the dependency to certain pairs of findings. By default it applies to all findings in the cluster. */
  readonly when?: (cause: Diagnosis, effect: Diagnosis) => boolean;
};

const NO_CONTROL_PLANE = [
  'sidecar-not-ready',
  'sidecar-not-connected',
  'sidecar-missing',
  'status-unconfirmed',
];

/**
 * Checks that report pods without a sidecar. While injection is broken, restarting those pods would not give them one.
 */
const NO_INJECTION = ['pods-not-restarted', 'namespace-not-labelled', 'agents-opted-out'];

const INSTALLATION_CHECK_NAMES = [
  ...['operator-not-ready', 'one-replica', 'etcd-unwell', 'etcd-foreign', 'etcd-forgets'],
  ...['operator-overloaded', 'image-not-pulled', 'webhook-distrusted', 'certificate-ends'],
];

/** Ordered with root causes first: an effect never causes an earlier entry. */
export const CONSEQUENCES: readonly Consequence[] = [
  {
    cause: 'not-installed',
    effects: ['crd-missing', 'crd-old', ...NO_INJECTION, ...NO_CONTROL_PLANE],
  },
  { cause: 'installed-twice', effects: INSTALLATION_CHECK_NAMES, when: inOneNamespace },
  { cause: 'image-not-pulled', effects: ['operator-not-ready'], when: inOneNamespace },
  {
    cause: 'image-not-pulled',
    effects: ['etcd-unwell'],
    when: ({ where }) => /^statefulset\/\S+-etcd /.test(where),
  },
  { cause: 'etcd-unwell', effects: ['operator-not-ready', 'operator-overloaded', ...NO_CONTROL_PLANE] },
  { cause: 'etcd-foreign', effects: ['operator-not-ready', ...NO_CONTROL_PLANE] },
  { cause: 'operator-not-ready', effects: ['webhook-unreachable', ...NO_INJECTION, ...NO_CONTROL_PLANE] },
  // Sidecars reach the control plane through the same Service as the webhook.
  { cause: 'webhook-unreachable', effects: [...NO_INJECTION, ...NO_CONTROL_PLANE] },
  { cause: 'hub-not-ready', effects: ['hub-unreachable'] },
  { cause: 'webhook-missing', effects: NO_INJECTION },
  { cause: 'certificate-ends', effects: ['webhook-distrusted'], when: hasSameLocation },
  { cause: 'webhook-distrusted', effects: NO_INJECTION },
  { cause: 'crd-old', effects: ['field-dropped'], when: isOfItsKind },
  { cause: 'label-misspelt', effects: ['namespace-not-labelled'], when: hasSameLocation },
  {
    cause: 'not-on-pod-template',
    effects: ['namespace-not-labelled'],
    when: (cause, { where }) =>
      cause.problem.includes(POD_KEYS.inject.key) && where === `namespace ${namespaceOf(cause)}`,
  },
  {
    cause: 'control-plane-hidden',
    effects: ['sidecar-not-ready', 'sidecar-not-connected'],
    when: hasSameLocation,
  },
  { cause: 'sidecar-out-of-memory', effects: ['sidecar-not-ready'], when: hasSameLocation },
];

/**
 * Sorts findings so that errors come first, then warnings, then symptoms of other findings. A symptom's `cause` field
 * is set to the check that found its cause. Following `cause` always leads to an error that has no cause itself.
 */
export function causesFirst(found: readonly Diagnosis[]): readonly Diagnosis[] {
  const causes = new Map<Diagnosis, string>();
  for (const { cause: check, effects, when = () => true } of CONSEQUENCES) {
    // Problems in a duplicate installation do not affect the agents of the original one.
    const given = found.filter((each) => each.check === check && causes.get(each) !== 'installed-twice');
    for (const effect of found.filter((each) => effects.includes(each.check) && !causes.has(each)))
      if (given.some((cause) => when(cause, effect))) causes.set(effect, check);
  }
  const own = found.filter((each) => !causes.has(each));
  return [
    ...own.filter(({ severity }) => severity === 'mistake'),
    ...own.filter(({ severity }) => severity === 'risk'),
    ...[...causes].map(([effect, cause]) => ({ ...effect, cause })),
  ];
}

function hasSameLocation(cause: Diagnosis, effect: Diagnosis): boolean {
  return cause.where === effect.where;
}

function inOneNamespace(cause: Diagnosis, effect: Diagnosis): boolean {
  return namespaceOf(cause) === namespaceOf(effect);
}

/** Parses `TYPE/NAME in NAMESPACE` and `KIND NAMESPACE/NAME`. */
function namespaceOf({ where }: Diagnosis): string | undefined {
  return (/ in (\S+)$/.exec(where) ?? /^\S+ ([^/]+)\//.exec(where))?.[1];
}

function isOfItsKind(definition: Diagnosis, policy: Diagnosis): boolean {
  return definition.where.startsWith('crd cluster') === policy.where.startsWith('cluster');
}
