// The CPU and memory constraints of a namespace: its LimitRanges and ResourceQuotas, as the API server stores them.

import { type ComputeResource, type Quantities, readAmount } from './quantity.ts';

type Named = { readonly metadata: { readonly name: string; readonly namespace?: string } };

/** Declared here because the client library's type renames the `default` field to `_default`. */
export type LimitRange = Named & { readonly spec: { readonly limits?: readonly RangeItem[] | null } };

type RangeField = 'min' | 'max' | 'maxLimitRequestRatio' | 'default' | 'defaultRequest';
type RangeItem = { readonly type: string } & { readonly [Field in RangeField]?: Quantities };

export type ResourceQuota = Named & {
  readonly spec: {
    readonly hard?: Quantities;
    readonly scopes?: readonly string[];
    readonly scopeSelector?: { readonly matchExpressions?: readonly QuotaScope[] };
  };
};

/** Selects the pods that a quota applies to. */
export type QuotaScope = {
  readonly scopeName: string;
  readonly operator: 'In' | 'NotIn' | 'Exists' | 'DoesNotExist';
  readonly values?: readonly string[];
};

export type NamespaceBounds = {
  readonly limitRanges: readonly LimitRange[];
  readonly resourceQuotas: readonly ResourceQuota[];
};

/** Empty bounds, for a namespace that has no constraints or whose constraints are unknown. */
export const NO_BOUNDS: NamespaceBounds = { limitRanges: [], resourceQuotas: [] };

/** Selects the constraints of one namespace. */
export function boundsIn(namespace: string | undefined, all: NamespaceBounds): NamespaceBounds {
  const isHere = ({ metadata }: Named): boolean => metadata.namespace === namespace;
  return { limitRanges: all.limitRanges.filter(isHere), resourceQuotas: all.resourceQuotas.filter(isHere) };
}

/** One value from a LimitRange, found at `spec.limits[position]`. A ratio is in thousandths. */
export type RangeAmount = { readonly amount: number; readonly range: LimitRange; readonly position: number };

/** The values of this field in all LimitRanges, smallest first. */
export function rangeAmounts(
  { limitRanges }: NamespaceBounds,
  type: 'Container' | 'Pod',
  field: RangeField,
  resource: ComputeResource,
): readonly RangeAmount[] {
  const unit = field === 'maxLimitRequestRatio' ? 'cpu' : resource;
  const found = limitRanges.flatMap((range) =>
    (range.spec.limits ?? []).flatMap((item, position) => {
      const amount = item.type === type ? readAmount(unit, item[field]?.[resource]) : undefined;
      return amount === undefined ? [] : [{ amount, range, position }];
    }),
  );
  return found.sort((one, other) => one.amount - other.amount);
}

/** The CPU and memory keys of a quota's `spec.hard`. */
export const QUOTA_NAMES = {
  cpu: ['cpu', 'request'],
  memory: ['memory', 'request'],
  'requests.cpu': ['cpu', 'request'],
  'requests.memory': ['memory', 'request'],
  'limits.cpu': ['cpu', 'limit'],
  'limits.memory': ['memory', 'limit'],
} as const;

/** The scopes of a quota. It applies to the pods that match all of them. */
export function scopesOf({ spec }: ResourceQuota): readonly QuotaScope[] {
  return [
    ...(spec.scopes ?? []).map((scopeName) => ({ scopeName, operator: 'Exists' as const })),
    ...(spec.scopeSelector?.matchExpressions ?? []),
  ];
}
