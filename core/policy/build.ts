// Converts a validated policy document to the `Policy` that the rest of the core uses. This cannot fail for a valid
// document, so an exception indicates a missing validation.

import { KEY_PARTS } from '../call/call.ts';
import { isCustomPart } from '../call/custom-parts.ts';
import type { Unit } from '../call/unit.ts';
import { isTimeZone } from '../common/calendar.ts';
import { parseTimestamp } from '../common/timestamp.ts';
import type { FilledLimit, FilledPolicy, FilledSelector } from './description.ts';
import type { Adaptive, Bound, Limit, Match, Mode, OnLimit, Policy, Rate, Sessions } from './policy.ts';
import { customPartsOf } from './rules/key-rules.ts';
import { isLogged, leastStrictBucket } from './strict.ts';
import { impliedCapOf } from './tool-rates.ts';
import { MAX_STEPS, parseAmount } from './value/amount.ts';
import { parseDuration } from './value/duration.ts';
import { EVERYTHING, type Requirement, type Selector } from './value/selector.ts';

type FilledRate = NonNullable<FilledLimit['rates']>[number];

/**
 * Builds the policy.
 *
 * @throws Error if `filled` violates a rule that the parser should have caught.
 */
export function buildPolicy(filled: FilledPolicy): Policy {
  const { metadata, spec } = filled;
  const customParts = customPartsOf(spec);
  return {
    ...buildPlace(filled),
    name: metadata.name,
    selector: buildSelector(spec.selector),
    mode: spec.mode,
    failureMode: spec.failureMode,
    limits: (spec.limits ?? []).map((limit) => buildLimit(limit, spec.mode)),
    ...(customParts.length > 0 && { customParts }),
    knownDomains: spec.knownDomains,
    restrictedTools: spec.restrictedTools,
    restrictedCalls: spec.restrictedCalls ?? [],
    restrictedActions: spec.restrictedActions ?? [],
    ...(spec.requireApproval && { requireApproval: spec.requireApproval }),
    allowedTools: spec.allowedTools,
    agentTools: spec.governAgentTools,
    hideRestrictedTools: spec.hideRestrictedTools,
    uncountedToolCalls: spec.uncountedToolCalls,
    longRunning: (spec.longRunning ?? []).map(({ tools, after, resultTTL }) => ({
      tools,
      afterMs: milliseconds(after),
      resultTtlMs: milliseconds(resultTTL),
    })),
    ...(spec.sessions && { sessions: buildSessions(spec.sessions) }),
    ...(spec.planCeilingPercent && { planCeilingPercent: spec.planCeilingPercent }),
    ...buildMessage(spec.denialMessage),
    stops: (spec.stops ?? []).map(({ allCalls: _, until, reason = '', ...target }) => ({
      target,
      untilMs: parseTimestamp(until) ?? Number.POSITIVE_INFINITY,
      reason,
    })),
    priority: spec.priority,
    adaptive: spec.adaptive && buildAdaptive(spec.adaptive, spec.mode),
    anomaly: spec.anomaly.action === 'Off' ? 'None' : spec.anomaly.action || 'None',
  };
}

function buildMessage(written = ''): Pick<Policy, 'denialMessage'> {
  // gRPC cannot encode half of a surrogate pair, and clients trim the text of a response.
  const denialMessage = written.replace(/\p{Surrogate}/gu, '?').trim();
  return denialMessage === '' ? {} : { denialMessage };
}

function buildAdaptive(
  { targets, minPercent, mode }: NonNullable<FilledPolicy['spec']['adaptive']>,
  policyMode: Mode,
): Adaptive {
  return {
    targets: targets.map(({ upstreams, latency, errors }) => ({
      upstreams,
      latency: latency && { percentile: latency.percentile, objectiveMs: milliseconds(latency.objective) },
      errorPercent: errors?.objective,
    })),
    minPercent,
    mode: mode ?? policyMode,
  };
}

function buildSessions({
  maxSubagentDepth,
  maxAge,
}: NonNullable<FilledPolicy['spec']['sessions']>): Sessions {
  return { maxSubagentDepth, maxAgeMs: maxAge === undefined ? undefined : milliseconds(maxAge) };
}

function buildPlace({ kind, metadata, spec }: FilledPolicy): Pick<Policy, 'namespace' | 'namespaceSelector'> {
  return kind === 'RateLimitPolicy'
    ? { namespace: metadata.namespace ?? 'default', namespaceSelector: EVERYTHING }
    : { namespace: undefined, namespaceSelector: buildSelector(spec.namespaceSelector) };
}

function buildSelector({ matchLabels, matchExpressions }: FilledSelector): Selector {
  const labels = Object.entries(matchLabels).map(
    ([key, value]): Requirement => ({ operator: 'In', key, values: [value] }),
  );
  return [...labels, ...matchExpressions.map(buildRequirement)];
}

function buildRequirement({
  key,
  operator,
  values,
}: FilledSelector['matchExpressions'][number]): Requirement {
  return operator === 'In' || operator === 'NotIn'
    ? { operator, key, values: values ?? [] }
    : { operator, key };
}

function buildLimit(limit: FilledLimit, policyMode: Mode): Limit {
  return {
    name: limit.name,
    match: buildMatch(limit.match),
    per: [...KEY_PARTS.filter((part) => limit.per.includes(part)), ...limit.per.filter(isCustomPart).sort()],
    unit: limit.unit,
    ...(limit.argument !== undefined && { argument: limit.argument }),
    bound: buildBound(limit),
    ...(limit.overrides && {
      overrides: limit.overrides.map(({ key, limit: amount, until }) => ({
        key,
        bound: buildBound(limit, steps(limit.unit, amount)),
        untilMs: parseTimestamp(until) ?? Number.POSITIVE_INFINITY,
      })),
    }),
    ...(limit.budget?.scope === 'AllClusters' && { spansClusters: true }),
    ...(limit.budget?.pace && { headStartPercent: limit.budget.pace.headStartPercent }),
    ...(limit.budget?.assumeMaxCost && { assumeMaxCost: limit.budget.assumeMaxCost }),
    ...(limit.budget?.tellModelAtPercent && { tellModelAtPercent: limit.budget.tellModelAtPercent }),
    ...(limit.cheaperModels && { cheaperModels: limit.cheaperModels }),
    countsCacheReads: limit.cacheReads === 'Count',
    reserve: limit.reserve ?? 'Learned',
    onLimit: buildOnLimit(limit.onLimit),
    warnAt: limit.warnAt.toSorted((a, b) => a - b),
    mode: limit.mode ?? policyMode,
  };
}

function buildMatch({ agents, kinds, tools, models, upstreams, keys, when }: FilledLimit['match']): Match {
  return {
    ...(agents === undefined ? {} : { agents }),
    ...(kinds === undefined ? {} : { kinds }),
    ...(tools === undefined ? {} : { tools }),
    ...(models === undefined ? {} : { models }),
    ...(upstreams === undefined ? {} : { upstreams }),
    ...(keys === undefined ? {} : { keys }),
    ...(when === undefined ? {} : { when }),
  };
}

/**
 * Builds a limit's bound. If given, `amount` replaces the configured amount, and is in the unit's smallest
 * denomination.
 */
function buildBound(written: FilledLimit, amount?: number): Bound {
  const { max, budget, rates, unit } = written;
  if (max !== undefined) return { kind: 'max', max: amount ?? max };
  if (budget !== undefined) {
    const { period } = budget;
    // Fall back to UTC. Only already stored policies can have an unknown time zone.
    const timeZone = isTimeZone(budget.timeZone) ? budget.timeZone : 'UTC';
    const idle = budget.resetAfterIdle !== undefined && { idleMs: milliseconds(budget.resetAfterIdle) };
    const limit = amount ?? steps(unit, budget.limit);
    return { kind: 'budget', limit, calendar: { period, timeZone }, ...idle };
  }
  if (rates === undefined) throw new Error('a limit without max, budget or rates passed validation');
  return { kind: 'rates', rates: rates.map((rate) => buildRate(rate, written, amount)) };
}

function buildRate(rate: FilledRate, { unit, match, overrides = [] }: FilledLimit, amount?: number): Rate {
  const { strict } = rate;
  const limit = amount ?? steps(unit, rate.limit);
  const windowMs = milliseconds(rate.window);
  const written =
    rate.burst === undefined ? undefined : scale(steps(unit, rate.burst), steps(unit, rate.limit), limit);
  const amounts = [rate, ...overrides].map((each) => steps(unit, each.limit));
  const impliedCap =
    strict || written !== undefined
      ? undefined
      : impliedCapOf({ unit, match: buildMatch(match) }, windowMs, amounts);
  const isBounded = strict ? !isLogged(unit, limit) : impliedCap === 'Bucket';
  const burst = isBounded ? Math.max(written ?? 0, leastStrictBucket(limit)) : (written ?? limit);
  return { limit, windowMs, burst, strict, ...(impliedCap && { impliedCap }) };
}

/** Scales `burst` by `to / from`, rounded down but to at least one step. */
function scale(burst: number, from: number, to: number): number {
  if (from === 0 || to === 0) return to;
  return Math.min(Math.max(1, Number((BigInt(burst) * BigInt(to)) / BigInt(from))), MAX_STEPS);
}

function buildOnLimit({ action, maxWait }: FilledLimit['onLimit']): OnLimit {
  return action !== 'Hold'
    ? { kind: action }
    : { kind: 'Hold', maxWaitMs: maxWait === undefined ? undefined : milliseconds(maxWait) };
}

function steps(unit: Unit, raw: string | number): number {
  const amount = parseAmount(unit, raw);
  if (amount.kind === 'invalid') throw new Error('an invalid amount passed validation');
  return amount.steps;
}

function milliseconds(text: string): number {
  const durationMs = parseDuration(text);
  if (durationMs === undefined) throw new Error('an invalid duration passed validation');
  return durationMs;
}
