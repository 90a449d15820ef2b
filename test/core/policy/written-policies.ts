// Generates valid policy documents, each with its expected parsed policy.

import * as fc from 'fast-check';
import { KEY_PARTS } from '../../../core/call/call.ts';
import type { Unit } from '../../../core/call/unit.ts';
import type { Bound, FailureMode, Limit, Mode, Policy, Rate } from '../../../core/policy/policy.ts';
import type { Requirement, Selector } from '../../../core/policy/value/selector.ts';

/** A raw value and its expected parsed form. */
type Written<T> = { readonly raw: unknown; readonly meant: T };

export type WrittenPolicy = { readonly raw: Readonly<Record<string, unknown>>; readonly meant: Policy };

const modes = fc.constantFrom<Mode>('Enforce', 'Shadow');
const name = fc.stringMatching(/^[a-z0-9]([-a-z0-9]{0,20}[a-z0-9])?$/);
const glob = fc.stringMatching(/^[A-Za-z0-9*?._:/@-]{1,20}$/);
const globs = fc.uniqueArray(glob, { minLength: 1, maxLength: 4 });

/** Whole numbers of a unit, as a number or with the suffix that fits. */
const quantity: fc.Arbitrary<Written<number>> = fc
  .tuple(
    fc.integer({ min: 1, max: 999_999 }),
    fc.constantFrom(['', 1], ['k', 1e3], ['M', 1e6], ['G', 1e9]),
    fc.boolean(),
  )
  .map(([count, [suffix, factor], asNumber]) => {
    const meant = count * Number(factor);
    return { meant, raw: asNumber ? meant : `${count}${suffix}` };
  });

const dollars: fc.Arbitrary<Written<number>> = fc.integer({ min: 1, max: 1e15 }).map((micros) => {
  const digits = String(micros).padStart(7, '0');
  return { meant: micros, raw: `${digits.slice(0, -6)}.${digits.slice(-6)}` };
});

/** A duration between the bounds, written in hours, minutes, seconds and milliseconds. */
function duration(minMs: number, maxMs: number): fc.Arbitrary<Written<number>> {
  return fc.integer({ min: minMs, max: maxMs }).map((meant) => {
    const parts = [
      [Math.floor(meant / 3_600_000), 'h'],
      [Math.floor(meant / 60_000) % 60, 'm'],
      [Math.floor(meant / 1_000) % 60, 's'],
      [meant % 1_000, 'ms'],
    ] as const;
    return { meant, raw: parts.map(([count, unit]) => (count > 0 ? `${count}${unit}` : '')).join('') };
  });
}

/** Makes a value optional. An absent JSON field is represented as undefined. */
function optional<T>(value: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> {
  return fc.option(value, { nil: undefined });
}

/** A strict rate. `isLogged` selects the limits that track individual calls. */
function strictRateOf(
  amount: fc.Arbitrary<Written<number>>,
  isLogged: (limit: number) => boolean,
): fc.Arbitrary<Written<Rate>> {
  const isHeld = ({ meant }: Written<number>) => meant > 1 || isLogged(meant);
  return fc.tuple(amount.filter(isHeld), duration(1_000, 2_678_400_000)).map(([limit, window]) => ({
    raw: { limit: limit.raw, window: window.raw, strict: true },
    meant: {
      limit: limit.meant,
      windowMs: window.meant,
      burst: isLogged(limit.meant) ? limit.meant : Math.ceil(limit.meant / 5),
      strict: true,
    },
  }));
}

function rateOf(amount: fc.Arbitrary<Written<number>>): fc.Arbitrary<Written<Rate>> {
  return fc
    .tuple(amount, duration(1_000, 2_678_400_000), optional(amount), optional(fc.constant(false)))
    .map(([limit, window, burst, strict]) => ({
      raw: { limit: limit.raw, window: window.raw, burst: burst?.raw, strict },
      meant: {
        limit: limit.meant,
        windowMs: window.meant,
        burst: burst?.meant ?? limit.meant,
        strict: false,
      },
    }));
}

export const units = fc.constantFrom<Unit>(
  'Requests',
  'ToolCalls',
  'InputTokens',
  'OutputTokens',
  'TotalTokens',
  'ComputeSeconds',
  'USD',
  'Concurrency',
  'Sessions',
);

const isCounted = (unit: Unit): boolean => unit === 'Requests' || unit === 'ToolCalls';

function amountOf(unit: Unit): fc.Arbitrary<Written<number>> {
  if (unit === 'USD') return dollars;
  if (unit === 'ComputeSeconds')
    return quantity
      .map(({ raw, meant }) => ({ raw, meant: 1_000 * meant }))
      .filter(({ meant }) => meant <= 1e15);
  // Often small enough for calls to be tracked individually.
  return isCounted(unit)
    ? fc.oneof(
        quantity,
        fc.integer({ min: 1, max: 120 }).map((n) => ({ raw: n, meant: n })),
      )
    : quantity;
}

const sessionBound: fc.Arbitrary<Written<Bound>> = fc
  .tuple(fc.integer({ min: 1, max: 10_000 }), duration(1_000, 2_678_400_000))
  .map(([limit, window]) => ({
    raw: { rates: [{ limit, window: window.raw }] },
    meant: {
      kind: 'rates',
      rates: [{ limit, windowMs: window.meant, burst: limit, strict: false }],
    },
  }));

function boundOf(unit: Unit): fc.Arbitrary<Written<Bound>> {
  if (unit === 'Concurrency') {
    return fc
      .integer({ min: 1, max: 1_000_000 })
      .map((max) => ({ raw: { max }, meant: { kind: 'max', max } }));
  }
  if (unit === 'Sessions') return sessionBound;
  const amount = amountOf(unit);
  const isLogged = (limit: number): boolean => isCounted(unit) && limit <= 100;
  return fc
    .uniqueArray(fc.oneof({ weight: 3, arbitrary: rateOf(amount) }, strictRateOf(amount, isLogged)), {
      minLength: 1,
      maxLength: 4,
      selector: ({ meant }) => meant.windowMs,
    })
    .map((rates) => ({
      raw: { rates: rates.map(({ raw }) => raw) },
      meant: { kind: 'rates', rates: rates.map(({ meant }) => meant) },
    }));
}

/** docs/explanation/limits.md#rates-on-tool-calls */
function withImpliedCaps(unit: Unit, { kinds, tools }: MatchFields, { raw, meant }: Written<Bound>): Bound {
  const isOnTools = unit === 'ToolCalls' || tools !== undefined || kinds?.join() === 'Tool';
  if (meant.kind !== 'rates' || !isCounted(unit) || !isOnTools) return meant;
  const written = (raw as { rates: readonly { burst?: unknown }[] }).rates;
  const rates = meant.rates.map((rate, at): Rate => {
    const { limit, windowMs, strict } = rate;
    if (strict || written[at]?.burst !== undefined || windowMs < 3_600_000 || limit === 0) return rate;
    return limit <= 10_000
      ? { ...rate, impliedCap: 'Log' }
      : { ...rate, impliedCap: 'Bucket', burst: Math.ceil(limit / 5) };
  });
  return { kind: 'rates', rates };
}

function hasStrict(bound: Bound): boolean {
  return bound.kind === 'rates' && bound.rates.some(({ strict }) => strict);
}

const onLimits: fc.Arbitrary<Written<Limit['onLimit']>> = fc.oneof(
  fc.constant({ raw: undefined, meant: { kind: 'Hold', maxWaitMs: undefined } } as const),
  fc.constant({ raw: {}, meant: { kind: 'Hold', maxWaitMs: undefined } } as const),
  fc.constant({ raw: { action: 'Deny' }, meant: { kind: 'Deny' } } as const),
  fc.tuple(optional(fc.constant('Hold')), duration(1, 60_000)).map(([action, maxWait]) => ({
    raw: { action, maxWait: maxWait.raw },
    meant: { kind: 'Hold' as const, maxWaitMs: maxWait.meant },
  })),
);

type MatchFields = {
  readonly kinds?: readonly string[] | undefined;
  readonly tools?: unknown;
  readonly models?: unknown;
};

/**
 * Only model calls have models, tokens and dollars, and only other calls name tools, so a match that requires both
 * counts nothing.
 */
export function canCount(unit: Unit, { kinds, tools, models }: MatchFields): boolean {
  const isMetered = unit === 'USD' || unit.endsWith('Tokens');
  const isOfTools = unit === 'ToolCalls';
  if (isOfTools && models !== undefined) return false;
  const counted = (['LLM', 'HTTP', 'Tool'] as const).filter((kind) => kinds?.includes(kind) ?? true);
  return counted.some((kind) =>
    kind === 'LLM' ? tools === undefined && !isOfTools : !isMetered && models === undefined,
  );
}

/** Any match, including one that can count nothing. */
export const matches = fc.record({
  kinds: optional(
    fc.uniqueArray(fc.constantFrom('LLM' as const, 'HTTP' as const, 'Tool' as const), { minLength: 1 }),
  ),
  tools: optional(globs),
  models: optional(globs),
  upstreams: optional(globs),
  when: optional(
    fc.constantFrom('call.user != "ci"', 'call.path.startsWith("/v1/") && call.inputTokens < 5'),
  ),
});

function limitFieldsOf(unit: Unit) {
  const isCount = isCounted(unit) || unit === 'Concurrency' || unit === 'Sessions';
  const parts = KEY_PARTS.filter((part) => part !== 'session' || unit !== 'Sessions');
  return fc.record({
    name,
    match: optional(matches.filter((match) => canCount(unit, match))),
    per: optional(fc.uniqueArray(fc.constantFrom(...parts))),
    reserve: isCount
      ? fc.constant(undefined)
      : optional(fc.constantFrom('Strict' as const, 'Learned' as const)),
    cacheReads:
      unit === 'InputTokens' || unit === 'TotalTokens'
        ? optional(fc.constantFrom('Ignore' as const, 'Count' as const))
        : fc.constant(undefined),
    onLimit: onLimits,
    warnAt: optional(fc.uniqueArray(fc.integer({ min: 1, max: 100 }), { maxLength: 10 })),
    mode: optional(modes),
  });
}

/** A written limit and its expected parsed form under each policy mode. */
type WrittenLimit = { readonly name: string; readonly raw: unknown; meant(policyMode: Mode): Limit };

const limits: fc.Arbitrary<WrittenLimit> = units
  .chain((unit) => fc.tuple(fc.constant(unit), boundOf(unit), limitFieldsOf(unit)))
  .filter(([, { meant }, { reserve }]) => !(reserve === 'Learned' && hasStrict(meant)))
  .map(([unit, bound, fields]) => ({
    name: fields.name,
    raw: { ...fields, unit, onLimit: fields.onLimit.raw, ...(bound.raw as object) },
    meant: (policyMode) => ({
      name: fields.name,
      match: present(fields.match ?? {}),
      per: KEY_PARTS.filter((part) => fields.per?.includes(part) ?? false),
      unit,
      bound: withImpliedCaps(unit, fields.match ?? {}, bound),
      countsCacheReads: fields.cacheReads === 'Count',
      reserve: fields.reserve ?? 'Learned',
      onLimit: fields.onLimit.meant,
      warnAt: [...(fields.warnAt ?? [80])].sort((a, b) => a - b),
      mode: fields.mode ?? policyMode,
    }),
  }));

const labelKeys = fc.stringMatching(/^[a-z]([a-z0-9.-]{0,8}[a-z0-9])?$/);
const labelValues = fc.stringMatching(/^([A-Za-z0-9][A-Za-z0-9_.-]{0,8}[A-Za-z0-9])?$/);
const labels = fc.dictionary(labelKeys, labelValues, { maxKeys: 4, noNullPrototype: true });

/** Plain objects, as a YAML parser creates them. */
const PLAIN = { noNullPrototype: true };

const expressions: fc.Arbitrary<Requirement> = fc.oneof(
  fc.record(
    {
      key: labelKeys,
      operator: fc.constantFrom('In' as const, 'NotIn' as const),
      values: fc.array(labelValues, { minLength: 1, maxLength: 3 }),
    },
    PLAIN,
  ),
  fc.record({ key: labelKeys, operator: fc.constantFrom('Exists' as const, 'DoesNotExist' as const) }, PLAIN),
);

const selectors: fc.Arbitrary<Written<Selector>> = fc
  .record({
    matchLabels: optional(labels),
    matchExpressions: optional(fc.array(expressions, { maxLength: 3 })),
  })
  .map((raw) => ({
    raw,
    meant: [
      ...Object.entries(raw.matchLabels ?? {}).map(([key, value]) => ({
        operator: 'In' as const,
        key,
        values: [value],
      })),
      ...(raw.matchExpressions ?? []),
    ],
  }));

/** A namespaced policy, or one for the namespaces that it selects. */
type WrittenPlace = {
  readonly kind: string;
  readonly namespace: string | undefined;
  readonly namespaceSelector: Written<Selector> | undefined;
};

const places: fc.Arbitrary<WrittenPlace> = fc.oneof(
  fc.record({
    kind: fc.constant('RateLimitPolicy'),
    namespace: optional(name),
    namespaceSelector: fc.constant(undefined),
  }),
  fc.record({
    kind: fc.constant('ClusterRateLimitPolicy'),
    namespace: fc.constant(undefined),
    namespaceSelector: optional(selectors),
  }),
);

/** Valid policies that this version enforces. Fields that are undefined are absent. */
export const writtenPolicies: fc.Arbitrary<WrittenPolicy> = fc
  .record({
    name,
    place: places,
    selector: optional(selectors),
    mode: optional(modes),
    limits: fc.uniqueArray(limits, { minLength: 1, maxLength: 4, selector: (limit) => limit.name }),
    restrictedTools: optional(fc.uniqueArray(glob, { maxLength: 3 })),
    allowedTools: optional(fc.uniqueArray(glob, { maxLength: 3 })),
    priority: optional(fc.constant('Normal')),
    failureMode: optional(fc.constantFrom<FailureMode>('Closed', 'Share', 'Open')),
    anomaly: optional(fc.constantFrom({}, { action: 'None' }, { action: 'Off' }, { action: false })),
  })
  .map((written) => ({ raw: rawPolicy(written), meant: meantPolicy(written) }));

type Fields = {
  readonly name: string;
  readonly place: WrittenPlace;
  readonly selector: Written<Selector> | undefined;
  readonly mode: Mode | undefined;
  readonly limits: readonly WrittenLimit[];
  readonly restrictedTools: string[] | undefined;
  readonly allowedTools: string[] | undefined;
  readonly failureMode: FailureMode | undefined;
};

function rawPolicy({ name, place, ...spec }: Fields): Record<string, unknown> {
  return {
    apiVersion: 'flyball.dev/v1alpha1',
    kind: place.kind,
    metadata: { name, namespace: place.namespace },
    spec: {
      ...spec,
      selector: spec.selector?.raw,
      namespaceSelector: place.namespaceSelector?.raw,
      limits: spec.limits.map(({ raw }) => raw),
    },
  };
}

function meantPolicy(written: Fields): Policy {
  const mode = written.mode ?? 'Enforce';
  const { place } = written;
  return {
    namespace: place.kind === 'RateLimitPolicy' ? (place.namespace ?? 'default') : undefined,
    name: written.name,
    selector: written.selector?.meant ?? [],
    namespaceSelector: place.namespaceSelector?.meant ?? [],
    mode,
    failureMode: written.failureMode ?? 'Share',
    limits: written.limits.map((limit) => limit.meant(mode)),
    restrictedTools: written.restrictedTools ?? [],
    restrictedCalls: [],
    restrictedActions: [],
    allowedTools: written.allowedTools,
    agentTools: undefined,
    knownDomains: undefined,
    uncountedToolCalls: undefined,
    hideRestrictedTools: false,
    stops: [],
    priority: 'Normal',
    adaptive: undefined,
    anomaly: 'None',
    longRunning: [],
  };
}

/** Keeps only the defined fields. */
function present(fields: Readonly<Record<string, unknown>>): Limit['match'] {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}
