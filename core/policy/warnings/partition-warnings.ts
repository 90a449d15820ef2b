// Warns about limits that a caller can evade by choosing its own names. Users, sessions and tags are client-supplied,
// so a limit keyed by one of them bounds the agent only if another limit covers the same calls across all keys.

import { CALL_KINDS, type CallKind, UNKNOWN } from '../../call/call.ts';
import { METERED_UNITS, type Unit } from '../../call/unit.ts';
import type { Bound, Limit, Match, Policy } from '../policy.ts';
import { matchesGlob } from '../value/glob.ts';

/**
 * Warns about each limit that an agent can evade by inventing users, sessions or tags, since each new name gets the
 * full amount.
 */
export function warnAboutPartitions({ limits }: Policy): string[] {
  return limits.flatMap((limit, position) => {
    const part = limit.per.find(isCallers);
    if (part === undefined || allowsNothing(limit)) return [];
    const isBounded = kindsOf(limit).every((kind) => limits.some((other) => bounds(other, limit, kind)));
    if (isBounded) return [];
    return [
      `spec.limits[${position}].per counts each ${part} separately, and no limit in this policy caps their combined ${limit.unit}: ` +
        `an agent that supplies N different names can spend N times this limit; add a limit with the same ` +
        `unit and match, and without user, session or tag in per`,
    ];
  });
}

/** Warns about each override that lets a caller get a higher limit just by choosing a name or omitting its token. */
export function warnAboutOverrides({ limits }: Policy): string[] {
  const isChosen = ([part, glob]: [string, unknown]): boolean =>
    isCallers(part) || part === 'agent' || (part.startsWith('claim:') && glob === UNKNOWN);
  return limits.flatMap(({ bound, overrides = [] }, position) =>
    overrides.flatMap((override, at) => {
      const [part] = Object.entries(override.key).find(isChosen) ?? [];
      if (part === undefined || amountOf(override.bound) <= amountOf(bound)) return [];
      return [
        `spec.limits[${position}].overrides[${at}] raises the limit based on ${part}, which the caller controls: any caller ` +
          'can obtain the higher limit; match on a label or a user token claim instead, such as claim:sub',
      ];
    }),
  );
}

function isCallers(part: string): boolean {
  return part === 'user' || part === 'session' || part.startsWith('tag:');
}

/**
 * Whether `limit` covers every call of this `kind` that `other` counts, with one total across all users and sessions.
 */
function bounds(limit: Limit, other: Limit, kind: CallKind): boolean {
  return (
    !limit.per.some(isCallers) &&
    (limit.mode === 'Enforce' || other.mode === 'Shadow') &&
    boundsUnit(limit.unit, other.unit) &&
    limit.argument === other.argument &&
    kindsOf(limit).includes(kind) &&
    (limit.match.when === undefined || limit.match.when === other.match.when) &&
    coversAll(limit.match.tools?.map(lower), other.match.tools?.map(lower)) &&
    coversKeys(limit.match.keys, other.match.keys) &&
    coversAll(limit.match.agents, other.match.agents) &&
    coversAll(limit.match.models, other.match.models) &&
    coversAll(limit.match.upstreams, other.match.upstreams)
  );
}

/** A limit on total tokens or dollars also bounds each kind of token. A limit on requests also bounds tool calls. */
function boundsUnit(unit: Unit, other: Unit): boolean {
  if (unit === other) return true;
  if (unit === 'TotalTokens') return other === 'InputTokens' || other === 'OutputTokens';
  if (unit === 'USD') return METERED_UNITS.has(other);
  return unit === 'Requests' && other === 'ToolCalls';
}

/** The kinds of call that a limit can count. Only model calls have models and tokens, and they name no tool. */
function kindsOf({ match, unit }: Limit): readonly CallKind[] {
  return (match.kinds ?? CALL_KINDS).filter((kind) =>
    kind === 'LLM' ? match.tools === undefined : !METERED_UNITS.has(unit) && match.models === undefined,
  );
}

/**
 * Whether every name that matches one of `others` also matches one of `globs`. Undefined matches all. May give false
 * negatives.
 */
function coversAll(globs: readonly string[] | undefined, others: readonly string[] | undefined): boolean {
  if (globs === undefined) return true;
  return others?.every((other) => globs.some((glob) => covers(glob, other))) ?? false;
}

/** Like `coversAll`, applied to each key part. A wildcard never matches a missing value. */
function coversKeys(keys: Match['keys'] = {}, others: Match['keys'] = {}): boolean {
  const byPart = new Map(Object.entries(others));
  return Object.entries(keys).every(
    ([part, globs]) =>
      coversAll(globs, byPart.get(part)) && (globs.includes(UNKNOWN) || !byPart.get(part)?.includes(UNKNOWN)),
  );
}

/** A `*` in `other` must be matched by a `*` in `glob`; a `?` would be too narrow. */
function covers(glob: string, other: string): boolean {
  return glob === other || (!glob.includes('?') && matchesGlob(glob, other));
}

function lower(text: string): string {
  return text.toLowerCase();
}

/** Whether the limit is 0. A caller then gains nothing by using more keys. */
function allowsNothing(limit: Limit): boolean {
  return [limit, ...(limit.overrides ?? [])].every(({ bound }) => amountOf(bound) === 0);
}

/** The amount of a bound. With several rates, the smallest. */
function amountOf(bound: Bound): number {
  if (bound.kind === 'rates') return Math.min(...bound.rates.map(({ limit }) => limit));
  return bound.kind === 'max' ? bound.max : bound.limit;
}
