// Which findings follow from others. People fix the cause, and what follows from it would only hide it.

import type { Diagnosis } from './check.ts';

/** While a finding of `cause` is there, findings of the checks in `effects` follow from it, or their fixes cannot work. */
type Consequence = {
  readonly cause: string;
  readonly effects: readonly string[];
  /** Without it: all of them, anywhere in the cluster. */
  readonly when?: (cause: Diagnosis, effect: Diagnosis) => boolean;
};

const NO_CONTROL_PLANE = ['sidecar-not-ready', 'sidecar-not-connected', 'sidecar-missing'];

/** A pod that is started again gets no sidecar either. */
const NO_INJECTION = ['pods-not-restarted', 'namespace-not-labelled'];

const OF_AN_INSTALLATION = [
  ...['operator-not-ready', 'one-replica', 'etcd-unwell', 'etcd-forgets'],
  ...['image-not-pulled', 'webhook-distrusted', 'certificate-ends'],
];

/** Deeper causes first: an effect is never the cause of an earlier row. */
export const CONSEQUENCES: readonly Consequence[] = [
  {
    cause: 'not-installed',
    effects: ['crd-missing', 'crd-old', ...NO_INJECTION, ...NO_CONTROL_PLANE],
  },
  { cause: 'installed-twice', effects: OF_AN_INSTALLATION, when: inOneNamespace },
  { cause: 'image-not-pulled', effects: ['operator-not-ready'], when: inOneNamespace },
  {
    cause: 'image-not-pulled',
    effects: ['etcd-unwell'],
    when: ({ where }) => /^statefulset\/\S+-etcd /.test(where),
  },
  { cause: 'etcd-unwell', effects: ['operator-not-ready', ...NO_CONTROL_PLANE] },
  { cause: 'operator-not-ready', effects: ['webhook-unreachable', ...NO_INJECTION, ...NO_CONTROL_PLANE] },
  // Sidecars use the same Service.
  { cause: 'webhook-unreachable', effects: [...NO_INJECTION, ...NO_CONTROL_PLANE] },
  { cause: 'webhook-missing', effects: NO_INJECTION },
  { cause: 'certificate-ends', effects: ['webhook-distrusted'], when: atOnePlace },
  { cause: 'webhook-distrusted', effects: NO_INJECTION },
  { cause: 'crd-old', effects: ['field-dropped'], when: isOfItsKind },
  { cause: 'label-misspelt', effects: ['namespace-not-labelled'], when: atOnePlace },
  { cause: 'sidecar-out-of-memory', effects: ['sidecar-not-ready'], when: atOnePlace },
];

/**
 * The same findings: mistakes, then risks, then those that follow from another one, which have its check as `cause`. Whatever has a
 * cause leads to a mistake that has none.
 */
export function causesFirst(found: readonly Diagnosis[]): readonly Diagnosis[] {
  const causes = new Map<Diagnosis, string>();
  for (const { cause: check, effects, when = () => true } of CONSEQUENCES) {
    // What is wrong with a second installation says nothing about the agents of the first.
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

function atOnePlace(cause: Diagnosis, effect: Diagnosis): boolean {
  return cause.where === effect.where;
}

function inOneNamespace(cause: Diagnosis, effect: Diagnosis): boolean {
  return namespaceOf(cause) === namespaceOf(effect);
}

/** Of `TYPE/NAME in NAMESPACE` and `KIND NAMESPACE/NAME`. */
function namespaceOf({ where }: Diagnosis): string | undefined {
  return (/ in (\S+)$/.exec(where) ?? /^\S+ ([^/]+)\//.exec(where))?.[1];
}

function isOfItsKind(definition: Diagnosis, policy: Diagnosis): boolean {
  return definition.where.startsWith('crd cluster') === policy.where.startsWith('cluster');
}
