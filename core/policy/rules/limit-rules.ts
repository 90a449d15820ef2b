// Validates one limit: which bound is valid for which unit, and the ranges of amounts and durations.

import { METERED_UNITS, UNIT_TABLE, UNITS, type Unit } from '../../call/unit.ts';
import { attempt } from '../../common/attempt.ts';
import { isTimeZone } from '../../common/calendar.ts';
import { listOf, mapOf } from '../../common/plain-value.ts';
import { HOUR_MS, SECOND_MS } from '../../common/time-units.ts';
import { parseTimestamp } from '../../common/timestamp.ts';
import { type Finding, invalid, outdated, type Path, suspicious } from '../finding.ts';
import { isLogged, leastStrictBucket, MOST_LOGGED } from '../strict.ts';
import { parseAmount, spellAmounts } from '../value/amount.ts';
import { parseDuration } from '../value/duration.ts';
import { checkEffects } from './effect-rules.ts';
import { checkIdle } from './idle-rules.ts';
import { checkSessions } from './session-rules.ts';

type Fields = Readonly<Record<string, unknown>>;

const BOUNDS = ['rates', 'budget', 'max'] as const;

/** Abbreviations that Intl does not recognize, or resolves to an unexpected location, such as BST for Dhaka. */
const PLACES: readonly (readonly [RegExp, string])[] = [
  [/^P[SD]?T$/i, 'America/Los_Angeles'],
  [/^M[SD]?T$/i, 'America/Denver'],
  [/^C[SD]?T$/i, 'America/Chicago'],
  [/^E[SD]?T$/i, 'America/New_York'],
  [/^BST$/i, 'Europe/London'],
  [/^(?:CEST|MES?Z)$/i, 'Europe/Berlin'],
  [/^EEST$/i, 'Europe/Athens'],
  [/^MSK$/i, 'Europe/Moscow'],
  [/^IST$/i, 'Asia/Kolkata'],
  [/^SGT$/i, 'Asia/Singapore'],
  [/^HKT$/i, 'Asia/Hong_Kong'],
  [/^KST$/i, 'Asia/Seoul'],
  [/^AE[SD]T$/i, 'Australia/Sydney'],
  [/^NZ[SD]T$/i, 'Pacific/Auckland'],
  [/^BRT$/i, 'America/Sao_Paulo'],
];

/** All findings for the raw limit at `path`. */
export function checkLimit(limit: Fields, path: Path): Finding[] {
  const unit = UNITS.find((known) => known === limit.unit);
  const match = mapOf(limit.match);
  return [
    ...checkBounds(limit, path),
    ...(unit === undefined ? [] : checkUnit(limit, unit, path)),
    ...(unit === 'Sessions' ? checkSessions(limit, path) : []),
    ...checkBudgetConservation(limit, unit, path),
    ...(unit === undefined ? [] : checkSum(limit, unit, path)),
    ...checkRates(limit, unit, [...path, 'rates']),
    ...checkBudget(mapOf(limit.budget), unit, [...path, 'budget']),
    ...checkIdle(mapOf(limit.budget), [...path, 'budget']),
    ...checkOnLimit(mapOf(limit.onLimit), [...path, 'onLimit']),
    ...checkAsk(limit, path),
    ...checkScope(limit, path),
    ...checkRepeats(limit.per, [...path, 'per']),
    ...checkRepeats(limit.warnAt, [...path, 'warnAt']),
    ...(['agents', 'kinds', 'tools', 'models', 'upstreams'] as const).flatMap((field) =>
      checkRepeats(match[field], [...path, 'match', field]),
    ),
    ...checkEffects(limit, unit, path),
  ];
}

function checkBounds(limit: Fields, path: Path): Finding[] {
  const given = BOUNDS.filter((bound) => limit[bound] !== undefined);
  if (given.length === 1) return [];
  if (given.length > 1) {
    return [invalid(path, `sets ${given.join(' and ')}: specify exactly one of rates, budget and max`)];
  }
  const wanted = limit.unit === 'Concurrency' ? 'max' : 'rates';
  return [invalid(path, `requires exactly one of rates, budget and max: add ${wanted}`)];
}

function checkUnit(limit: Fields, unit: Unit, path: Path): Finding[] {
  if (unit !== 'Concurrency') {
    if (limit.max === undefined) return [];
    return [invalid([...path, 'max'], `requires unit Concurrency: use rates for unit ${unit}`)];
  }
  return BOUNDS.filter((bound) => bound !== 'max' && limit[bound] !== undefined).map((bound) =>
    invalid(
      [...path, bound],
      'may not be used with unit Concurrency: use max, the maximum number of concurrent calls',
    ),
  );
}

function checkRates({ rates, overrides }: Fields, unit: Unit | undefined, path: Path): Finding[] {
  const firstByWindow = new Map<number, number>();
  return listOf(rates).flatMap((raw, position) => {
    const rate = mapOf(raw);
    const at = [...path, position];
    return [
      ...checkWindow(rate.window, [...at, 'window'], { firstByWindow, position }),
      ...(unit === undefined || unit === 'Concurrency' ? [] : checkRateAmounts(rate, unit, at)),
      // Limits on occupancy are already exact without `strict`.
      ...(unit === undefined || UNIT_TABLE[unit].measure === 'occupancy'
        ? []
        : checkStrict(rate, unit, at, overrides !== undefined)),
    ];
  });
}

type WindowsSeen = { readonly firstByWindow: Map<number, number>; readonly position: number };

function checkWindow(window: unknown, path: Path, { firstByWindow, position }: WindowsSeen): Finding[] {
  const windowMs = typeof window === 'string' ? parseDuration(window) : undefined;
  if (windowMs === undefined) return [];
  if (windowMs < SECOND_MS || windowMs > 744 * HOUR_MS) return [invalid(path, 'must be from 1s to 744h')];
  const first = firstByWindow.get(windowMs);
  if (first !== undefined) {
    return [
      invalid(
        path,
        `duplicates the window of rates[${first}]: remove one of the two rates, or change its window`,
      ),
    ];
  }
  firstByWindow.set(windowMs, position);
  return [];
}

function checkRateAmounts(rate: Fields, unit: Unit, path: Path): Finding[] {
  const findings = [...checkAmount(rate, 'limit', unit, path), ...checkAmount(rate, 'burst', unit, path)];
  const limit = parseAmount(unit, rate.limit);
  const burst = parseAmount(unit, rate.burst);
  if (limit.kind === 'invalid' || burst.kind === 'invalid') return findings;
  if (limit.steps === 0 && burst.steps > 0) {
    findings.push(
      invalid([...path, 'burst'], 'has no effect with limit 0, which denies every call: remove burst'),
    );
  }
  if (limit.steps > 0 && burst.steps === 0) {
    findings.push(invalid([...path, 'burst'], 'must be greater than 0: to deny all calls, set limit: 0'));
  }
  return findings;
}

/** Findings for the amount in the field `name`. */
export function checkAmount(fields: Fields, name: string, unit: Unit, path: Path): Finding[] {
  const raw = fields[name];
  if (typeof raw !== 'string' && typeof raw !== 'number') return [];
  const amount = parseAmount(unit, raw);
  if (amount.kind === 'invalid') return [invalid([...path, name], amount.message)];
  const [thousands, decimal] = spellAmounts(unit, raw);
  if (decimal === undefined) return [];
  return [
    suspicious(
      [...path, name],
      `is interpreted as ${decimal}, because the dot is a decimal point: use ${decimal} or ${thousands}`,
    ),
  ];
}

function checkBudget(budget: Fields, unit: Unit | undefined, path: Path): Finding[] {
  const { timeZone } = budget;
  return [
    ...(unit === undefined || unit === 'Concurrency' ? [] : checkAmount(budget, 'limit', unit, path)),
    ...(budget.period === 'Total' && timeZone !== undefined
      ? [invalid([...path, 'timeZone'], 'has no effect with period Total, which never ends: remove it')]
      : []),
    ...checkTimeZone(timeZone, [...path, 'timeZone']),
  ];
}

function checkAsk({ onLimit, budget }: Fields, path: Path): Finding[] {
  if (mapOf(onLimit).action !== 'Ask' || budget !== undefined) return [];
  const message = 'requires a budget: use Hold, or use spec.requireApproval to approve individual tool calls';
  return [invalid([...path, 'onLimit', 'action'], message)];
}

function checkScope({ budget, onLimit }: Fields, path: Path): Finding[] {
  const { scope, pace, resetAfterIdle } = mapOf(budget);
  if (scope !== 'AllClusters') return [];
  const against = (fix: string, ...field: Path) =>
    invalid([...path, ...field], `cannot be combined with scope AllClusters: ${fix}`);
  return [
    ...(pace === undefined ? [] : [against('move it to a single-cluster budget', 'budget', 'pace')]),
    ...(resetAfterIdle === undefined ? [] : [against('remove it', 'budget', 'resetAfterIdle')]),
    ...(mapOf(onLimit).action === 'Ask'
      ? [
          against(
            'use Hold, and top up the budget by running flyball budget add against the hub',
            'onLimit',
            'action',
          ),
        ]
      : []),
  ];
}

/** Findings for an `until` that is well-formed but not a real date, such as 30 February. */
export function checkUntil({ until }: Fields, path: Path): Finding[] {
  if (typeof until !== 'string' || parseTimestamp(until) !== undefined) return [];
  return [invalid([...path, 'until'], 'must be a timestamp with a time zone, such as 2027-01-31T18:00:00Z')];
}

function checkOnLimit(onLimit: Fields, path: Path): Finding[] {
  const maxWait = onLimit.maxWait;
  if (maxWait === undefined) return [];
  if (onLimit.action === 'Deny' || onLimit.action === 'Ask') {
    return [
      invalid(
        [...path, 'maxWait'],
        `has no effect with action ${onLimit.action}: remove it, or set action: Hold`,
      ),
    ];
  }
  const waitMs = typeof maxWait === 'string' ? parseDuration(maxWait) : undefined;
  if (waitMs === undefined || (waitMs >= 1 && waitMs <= 60 * SECOND_MS)) return [];
  return [invalid([...path, 'maxWait'], 'must be from 1ms to 60s: to deny immediately, set action: Deny')];
}

/** A finding for every duplicate item in a list. */
export function checkRepeats(list: unknown, path: Path): Finding[] {
  const items = listOf(list);
  return items.flatMap((item, position) => {
    if (items.indexOf(item) === position || typeof item === 'object') return [];
    return [invalid([...path, position], 'is a duplicate entry: remove it')];
  });
}

/** Findings in the fields that make a budget last, of the raw limit at `path`. */
function checkBudgetConservation(limit: Fields, unit: Unit | undefined, path: Path): Finding[] {
  return [
    ...checkPace(mapOf(limit.budget), [...path, 'budget', 'pace']),
    ...checkTellModel(mapOf(limit.budget), unit, [...path, 'budget', 'tellModelAtPercent']),
    ...checkAssumeMaxCost(limit, unit, [...path, 'budget', 'assumeMaxCost']),
    ...checkCheaperModels(limit, unit, [...path, 'cheaperModels']),
  ];
}

function checkPace({ pace, period }: Fields, path: Path): Finding[] {
  if (pace === undefined || period !== 'Total') return [];
  return [
    invalid(path, 'cannot be combined with period Total, which never ends: remove it, or use another period'),
  ];
}

function checkTellModel({ tellModelAtPercent }: Fields, unit: Unit | undefined, path: Path): Finding[] {
  if (tellModelAtPercent === undefined || unit === undefined) return [];
  if (unit === 'Requests' || METERED_UNITS.has(unit)) return [];
  return [
    invalid(path, `may not be used with unit ${unit}: it requires a budget in USD, requests or tokens`),
  ];
}

function checkAssumeMaxCost({ budget, reserve }: Fields, unit: Unit | undefined, path: Path): Finding[] {
  if (mapOf(budget).assumeMaxCost === undefined || unit === undefined) return [];
  if (!METERED_UNITS.has(unit))
    return [invalid(path, `may not be used with unit ${unit}: it requires a budget in USD or tokens`)];
  if (reserve !== 'Strict') return [];
  return [invalid(path, 'has no effect with reserve: Strict, which reserves the maximum cost: remove it')];
}

function checkCheaperModels(limit: Fields, unit: Unit | undefined, path: Path): Finding[] {
  if (limit.cheaperModels === undefined) return [];
  if (limit.budget === undefined || (unit !== undefined && unit !== 'USD'))
    return [invalid(path, 'requires a budget in USD: move it to a limit that has unit: USD and a budget')];
  const entries = listOf(limit.cheaperModels).map(mapOf);
  return entries.flatMap(({ fromSpentPercent, replace, with: model }, at) => {
    if (typeof replace !== 'string') return [];
    if (replace === model)
      return [
        invalid(
          [...path, at, 'with'],
          'must differ from the model that it replaces: specify a cheaper model',
        ),
      ];
    const first = entries.findIndex(
      (other) =>
        other.fromSpentPercent === fromSpentPercent && other.replace === replace && other.with === model,
    );
    return first >= 0 && first < at ? [invalid([...path, at], 'is a duplicate entry: remove it')] : [];
  });
}

/** Findings for a raw rate; none if it is not strict, or its limit is invalid. */
function checkStrict(rate: Fields, unit: Unit, path: Path, hasOverrides: boolean): Finding[] {
  const limit = parseAmount(unit, rate.limit);
  if (rate.strict !== true || limit.kind === 'invalid') return [];
  if (limit.steps === 0) {
    const message = 'has no effect with limit 0, which denies every call: remove it';
    return hasOverrides ? [] : [invalid([...path, 'strict'], message)];
  }
  const burst = parseAmount(unit, rate.burst);
  const written = burst.kind === 'invalid' ? undefined : burst.steps;
  if (isLogged(unit, limit.steps)) return written === undefined ? [] : [besideLog(unit, path)];
  return checkBucket(limit.steps, written, path);
}

function besideLog(unit: Unit, path: Path): Finding {
  const message = `has no effect on a strict rate of up to ${MOST_LOGGED} ${unit}, which counts calls individually: remove it`;
  return invalid([...path, 'burst'], message);
}

/** Validates the amounts of a strict rate that uses a token bucket rather than a sliding window log. */
export function checkBucket(limit: number, burst: number | undefined, path: Path): Finding[] {
  const least = leastStrictBucket(limit);
  if (burst === undefined) {
    const message =
      'is too small for a strict rate, because the bucket would fit one call and never refill: increase it';
    return least < limit ? [] : [invalid([...path, 'limit'], message)];
  }
  if (burst >= limit) {
    const message =
      'must be less than limit when strict is true, or the bucket would never refill: lower it or remove it';
    return [invalid([...path, 'burst'], message)];
  }
  if (burst >= least) return [];
  const message =
    'has no effect on a strict rate, whose burst is at least a fifth of limit: increase it or remove it';
  return [invalid([...path, 'burst'], message)];
}

/** Validates the ArgumentSum-related fields of a raw limit of any unit. */
function checkSum(limit: Fields, unit: Unit, path: Path): Finding[] {
  const { argument, match, reserve, rates, budget } = limit;
  const at = (isWrong: boolean, where: Path, message: string): Finding[] =>
    isWrong ? [invalid([...path, ...where], message)] : [];
  if (unit !== 'ArgumentSum')
    return at(
      argument !== undefined,
      ['argument'],
      `has no effect with unit ${unit}: remove it, or use unit ArgumentSum`,
    );
  const checkZero = (bound: unknown, where: Path): Finding[] => {
    const amount = parseAmount(unit, mapOf(bound).limit);
    const isZero = amount.kind === 'amount' && amount.steps === 0;
    return at(
      isZero && limit.overrides === undefined,
      [...where, 'limit'],
      'must be greater than 0 with unit ArgumentSum: increase it, or deny the tool with restrictedTools',
    );
  };
  return [
    ...at(
      argument === undefined,
      [],
      'requires the field argument with unit ArgumentSum: specify the tool argument to sum, such as amount',
    ),
    ...at(
      mapOf(match).tools === undefined,
      [],
      'would deny every call that lacks the summed argument: add match.tools',
    ),
    ...at(
      reserve !== undefined,
      ['reserve'],
      'has no effect with unit ArgumentSum, which is exact: remove it',
    ),
    ...checkZero(budget, ['budget']),
    ...listOf(rates).flatMap((rate, position) => checkZero(rate, ['rates', position])),
  ];
}

/** Validates a raw `timeZone`. */
function checkTimeZone(name: unknown, path: Path): Finding[] {
  if (typeof name !== 'string') return [];
  const usual = PLACES.find(([names]) => names.test(name))?.[1];
  if (isTimeZone(name))
    return usual === undefined
      ? []
      : [
          suspicious(
            path,
            `does not observe daylight saving time: use a location-based time zone such as ${usual}`,
          ),
        ];
  const resolved = placeOfAbbreviation(name);
  const message = `is an ambiguous time zone abbreviation: use an IANA time zone such as ${usual ?? resolved}`;
  // Earlier versions accepted every name that Intl knows.
  if (resolved !== undefined && resolved !== name) return [outdated(path, message, 'until then UTC is used')];
  return [
    invalid(path, usual === undefined ? 'must be an IANA time zone such as Europe/Paris or UTC' : message),
  ];
}

/** The IANA zone that Intl resolves an abbreviation such as PST to; undefined if Intl does not know the name. */
function placeOfAbbreviation(name: string): string | undefined {
  return attempt(() => new Intl.DateTimeFormat('en', { timeZone: name }).resolvedOptions().timeZone);
}
