// Checks that a namespace's quotas have room for a default installation of the chart.

import { readAmount } from '../../operator/inject/quantity.ts';
import type { Check } from './check.ts';
import type { LimitRange, ResourceQuota } from './resources.ts';

export type CountedQuota = ResourceQuota & {
  readonly status?: { readonly used?: Readonly<Record<string, string>> };
};

type Quotas = { readonly quotas: readonly CountedQuota[]; readonly limitRanges: readonly LimitRange[] };

/** The resources of an operator. A test compares them with the values of the chart. */
export const OPERATOR_RESOURCES = {
  requests: { cpu: '100m', memory: '288Mi' },
  limits: { memory: '2Gi' },
} as const;

/**
 * The total resources needed by two operators and etcd, keyed by quota resource name. A test compares these values with
 * the chart.
 */
export const CHART_NEEDS: Readonly<Record<string, string>> = {
  'requests.cpu': '300m',
  'requests.memory': '704Mi',
  'limits.memory': '5Gi',
  'requests.storage': '8Gi',
  // The Secrets hold the CA, the certificates of etcd, and the helm release.
  pods: '3',
  services: '3',
  persistentvolumeclaims: '1',
  secrets: '3',
};

const tooSmall: Check<Quotas> = {
  name: 'quota-too-small',
  title: 'A ResourceQuota in the namespace is too small for two operators and etcd.',
  severity: 'mistake',
  find: ({ quotas }) =>
    quotas.filter(countsOurPods).flatMap(({ metadata: { name, namespace }, spec, status }) => {
      const short = Object.entries(spec.hard ?? {}).flatMap(([key, hard]) => {
        const needed = CHART_NEEDS[key.replace(/^count\//, '').replace(/^(?=cpu$|memory$)/, 'requests.')];
        const used = status?.used?.[key] ?? '0';
        const enough = toText(key, amountOf(key, used) + amountOf(key, needed ?? '0'));
        return needed !== undefined && amountOf(key, enough) > amountOf(key, hard)
          ? [{ key, enough, says: `${needed} of ${key} (${used} of ${hard} used)` }]
          : [];
      });
      if (short.length === 0) return [];
      const patch = { spec: { hard: Object.fromEntries(short.map(({ key, enough }) => [key, enough])) } };
      return [
        {
          where: `resourcequota ${namespace}/${name}`,
          problem: `Flyball needs ${short.map(({ says }) => says).join(', ')}`,
          note: 'an upgrade needs quota for one additional operator',
          fix: `kubectl patch resourcequota ${name} -n ${namespace} -p '${JSON.stringify(patch)}'`,
        },
      ];
    }),
};

const cpuLimit: Check<Quotas> = {
  name: 'quota-demands-cpu-limit',
  title: 'A ResourceQuota in the namespace requires `limits.cpu`, which the operators and etcd do not set.',
  severity: 'mistake',
  find: ({ quotas, limitRanges }) => {
    const hasDefault = limitRanges.some(({ spec }) =>
      (spec.limits ?? []).some((limit) => limit.default?.cpu),
    );
    const quota = quotas.filter(countsOurPods).find(({ spec }) => spec.hard?.['limits.cpu'] !== undefined);
    if (hasDefault || quota === undefined) return [];
    const { name, namespace } = quota.metadata;
    const range = {
      apiVersion: 'v1',
      kind: 'LimitRange',
      metadata: { name: 'cpu-limit' },
      spec: { limits: [{ type: 'Container', default: { cpu: '1' }, defaultRequest: { cpu: '100m' } }] },
    };
    return [
      {
        where: `resourcequota ${namespace}/${name}`,
        problem: 'the quota requires every container to set limits.cpu',
        note: 'the fix affects the whole namespace; to affect only Flyball, install with --set resources.limits.cpu=1,etcd.resources.limits.cpu=1',
        fix: `echo '${JSON.stringify(range)}' | kubectl create -n ${namespace} -f -`,
      },
    ];
  },
};

export const INSTALL_QUOTA_CHECKS: readonly Check<Quotas>[] = [tooSmall, cpuLimit];

/**
 * Whether the quota's scopes match Flyball's pods. Those pods have resource requests, no deadline and no priority
 * class.
 */
function countsOurPods({ spec: { scopes = [], scopeSelector } }: CountedQuota): boolean {
  return (
    scopes.every(isOurScope) &&
    (scopeSelector?.matchExpressions ?? []).every(({ scopeName, operator }) =>
      scopeName === 'PriorityClass' ? ['NotIn', 'DoesNotExist'].includes(operator) : isOurScope(scopeName),
    )
  );
}

function isOurScope(scope: string): boolean {
  return scope === 'NotTerminating' || scope === 'NotBestEffort';
}

/** Parses an amount of the quota resource `key`, into millicores, bytes or a count. */
export function amountOf(key: string, text: string | number): number {
  return readAmount(key.endsWith('cpu') ? 'cpu' : 'memory', text) ?? Number.NaN;
}

function toText(key: string, amount: number): string {
  if (key.endsWith('cpu')) return `${amount}m`;
  return /memory|storage/.test(key) ? `${Math.ceil(amount / 2 ** 20)}Mi` : String(amount);
}
