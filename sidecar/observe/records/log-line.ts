// The types of decision log lines, and their parser. Every field of a line is listed here; none holds a prompt, a tool
// argument, a key or a full path. `log-format.ts` writes the lines.

import type { BudgetNote } from '../../../core/budget-notes/budget-note.ts';
import type { Call, CallKind, CustomValues } from '../../../core/call/call.ts';
import { parseCustomValues } from '../../../core/call/custom-parts.ts';
import type { Usage } from '../../../core/call/usage.ts';
import type { PeriodName } from '../../../core/common/calendar.ts';
import { parseJsonText } from '../../../core/common/json-text.ts';
import { isMap } from '../../../core/common/plain-value.ts';
import type { ModelChange } from '../../../core/decide/cheaper-models.ts';
import {
  type Denial,
  type DenyClass,
  isUpstreamFailure,
  type Reason,
  type Violation,
  type WaitCauses,
} from '../../../core/denial/denial.ts';
import { isPriority, type Priorities } from '../../../core/policy/priority.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import { isDecisionId } from '../../call/decision-id.ts';
import type { DecisionOutcome, SETTLE_OUTCOMES } from '../../call/outcomes.ts';
import type { Waited } from '../../call/waited.ts';

/** The data recorded when a call is decided. */
export type DecisionRecord = {
  readonly id: string;
  readonly wallMs: number;
  /** The revision of the policies under which the call was decided. */
  readonly revision: number;
  readonly outcome: DecisionOutcome;
  readonly call: Call;
  /** The denial, if the outcome is `deny` (enforced) or `shadow` (not enforced). Undefined for other outcomes. */
  readonly denial: Denial | undefined;
  /** For an allowed call: the limit with the least remaining capacity, if any limit matched. */
  readonly tightest: Violation | undefined;
  readonly waited: Waited;
  /** The cap on output tokens that a strict limit imposed. Undefined if the call kept its own cap. */
  readonly outputCap?: number | undefined;
  readonly modelChange?: ModelChange | undefined;
  readonly budgetNote?: BudgetNote | undefined;
  /** The agent's priorities. Omitted if the call was allowed immediately. */
  readonly priorities?: Priorities | undefined;
};

export type SettleOutcome = (typeof SETTLE_OUTCOMES)[number];

/** The data recorded when an allowed call ends. */
export type SettlementRecord = {
  readonly id: string;
  readonly wallMs: number;
  readonly outcome: SettleOutcome;
  /** The HTTP status returned to the caller; 0 if none was sent. */
  readonly status: number;
  /** Why the upstream failed. Undefined if it did not. */
  readonly reason: Reason | undefined;
  /** The upstream's host, if it failed before its response began. */
  readonly host?: string | undefined;
  /** What was charged; zeros for calls without tokens. */
  readonly usage: Usage;
  readonly costMicros: number;
  /** True when the provider reported no usage and the estimate was charged. */
  readonly estimated: boolean;
  readonly isPriceGuessed?: boolean | undefined;
  readonly isCostUnknown?: boolean | undefined;
  /** Whether the call has a price, and cost nothing at that price. */
  readonly isFree?: boolean | undefined;
  readonly isSubscription?: boolean | undefined;
  /** Whether the response was truncated at the output cap of a strict limit. */
  readonly cut?: boolean | undefined;
  /** The time from allowing the call to the end of the response. */
  readonly durationMs: number;
  /** Whether the upstream or the sidecar produced the response. */
  readonly origin: 'upstream' | 'flyball';
};

/**
 * A limit and its values, as written in a log line. The `WaitCauses` fields are present only if the limit is part of a
 * denial.
 */
export type LimitLine = WaitCauses & {
  readonly revision: number;
  /** '' for a ClusterRateLimitPolicy. */
  readonly namespace: string;
  readonly policy: string;
  readonly limit: string;
  readonly unit: string;
  /** Names of the key parts, separated by commas; '' if all calls share one bucket. */
  readonly per: string;
  readonly quota: number;
  readonly windowSeconds: number;
  /** The calendar period of a budget; '' for other limits. */
  readonly period: PeriodName | '';
  readonly remaining: number;
  readonly requested: number;
  /** The burst size of a rate limit. Present only in a denial, and only if it differs from `quota`. */
  readonly burst?: number;
};

export type DecisionLine = {
  readonly event: 'decision';
  readonly id: string;
  readonly ts: number;
  readonly revision: number;
  readonly outcome: DecisionOutcome;
  readonly class: DenyClass | '';
  readonly reason: Reason | '';
  /**
   * The policy that forbids the tool or detected a runaway, as `namespace/name` or `/name`. It is '' if the cause is
   * listed in `limits`.
   */
  readonly policy: string;
  /** What `policy` forbids, and by which rule. Absent if `policy` is '', and in lines written by earlier versions. */
  readonly detail?: string;
  /** Present if the call was denied because of its route. See `deniedRouteOf`. */
  readonly route?: string;
  /** Present if the line records a failed connection to this host, rather than a denial. */
  readonly host?: string;
  readonly tenant: string;
  readonly agent: string;
  readonly user: string;
  /** True if the user was verified, false if the name is client-supplied. */
  readonly userVerified: boolean;
  readonly session: string;
  readonly pod: string;
  readonly kind: CallKind;
  readonly upstream: string;
  readonly model: string;
  readonly tool: string;
  /** Present if policies or stops name custom key parts. */
  readonly keys?: CustomValues;
  /** Present only if this is a tool call in a model's response, not a request. */
  readonly fromModel?: true;
  /**
   * Present if the call was switched to a cheaper model, in which case `model` is the cheaper one. Also present if a
   * Shadow policy would have switched it.
   */
  readonly modelChange?: ModelChange;
  /** Present if a budget note was added to the request, or if one was due but was not added. */
  readonly budgetNote?: BudgetNote;
  /** Present if the call was not allowed immediately and a priority is not Normal. */
  readonly priorities?: Priorities;
  readonly waitMs: number;
  readonly heldMs: number;
  /** How long the call waited for its reserve requests to the owners of shared limits. */
  readonly askedMs: number;
  /** The cap on output tokens that a strict limit imposed; 0 if the call kept its own cap. */
  readonly outputCap: number;
  /**
   * For a denial, up to 8 violated limits, starting with the one that caused it. For an allowed call, the tightest
   * limit.
   */
  readonly limits: readonly LimitLine[];
  /** Present only if the call's requested dollar amount is based on a guessed price. */
  readonly priceGuessed?: true;
  /** Present only if the call's dollars are list-price equivalents. */
  readonly subscription?: true;
};

export type SettleLine = {
  readonly event: 'settle';
  readonly id: string;
  readonly ts: number;
  readonly outcome: SettleOutcome;
  readonly status: number;
  readonly reason: Reason | '';
  /** Present if this host failed before its response began. */
  readonly host?: string;
  readonly inputTokens: number;
  readonly cacheReadTokens: number;
  readonly cacheWriteTokens: number;
  readonly outputTokens: number;
  readonly costMicros: number;
  readonly estimated: boolean;
  readonly cut: boolean;
  readonly durationMs: number;
  readonly origin: 'upstream' | 'flyball';
  /** Present only if `costMicros` comes from a guessed price. */
  readonly priceGuessed?: true;
  /** Present only if the call may have cost more than `costMicros`, by an amount that Flyball cannot price. */
  readonly costUnknown?: true;
  /** Present only if the call is known to have cost nothing. */
  readonly free?: true;
  /** Present only if the call's dollars are list-price equivalents. */
  readonly subscription?: true;
};

export type LogLine = DecisionLine | SettleLine;

/** Whether Flyball denied the call. A request that is not governed also gets the outcome `deny` if its upstream fails. */
export function isDenialLine(line: DecisionLine): boolean {
  return line.outcome === 'deny' && !isUpstreamFailure(line);
}

/** Maximum string length that the parser keeps. Flyball never writes longer strings. */
const MAX_TEXT = 256;

/** Returns the value to keep, or undefined if the given one is invalid. */
type Reader = (given: unknown) => unknown;

type Field = { readonly read: Reader; readonly isRequired: boolean };

type RequiredKey<T> = { [Key in keyof T]-?: object extends Pick<T, Key> ? never : Key }[keyof T];

/**
 * Returns a reader of objects, which cleans them in place: copying them would take longer than parsing. It deletes
 * unknown and invalid fields, and rejects the object if a required one is then missing.
 */
function objectOf<T>(
  required: Readonly<Record<RequiredKey<T>, Reader>>,
  optional: Readonly<Record<Exclude<keyof T, RequiredKey<T>>, Reader>>,
): (raw: unknown) => T | undefined {
  const entries = Object.entries<Reader>({ ...required, ...optional });
  const fields = new Map(entries.map(([name, read]) => [name, { read, isRequired: name in required }]));
  const requiredCount = Object.keys(required).length;
  // The readers check each field's type. Enumeration values are accepted as written.
  return (raw) => (isMap(raw) && clean(raw, fields) === requiredCount ? (raw as T) : undefined);
}

/** Replaces or deletes each field of the object, and returns how many required fields remain. */
function clean(object: Record<string, unknown>, fields: ReadonlyMap<string, Field>): number {
  let found = 0;
  for (const name in object) {
    const field = fields.get(name);
    const given = object[name];
    const value = field?.read(given);
    if (value === undefined) delete object[name];
    else if (value !== given) object[name] = value;
    if (value !== undefined && field?.isRequired) found += 1;
  }
  return found;
}

const string: Reader = (given) => (typeof given === 'string' ? toPrintable(given, MAX_TEXT) : undefined);
const number: Reader = (given) => (typeof given === 'number' && given !== Infinity ? given : undefined);
const boolean: Reader = (given) => (typeof given === 'boolean' ? given : undefined);
const flag: Reader = (given) => (given === true ? given : undefined);
const priority: Reader = (given) => (isPriority(given) ? given : undefined);
const decisionId: Reader = (given) => (typeof given === 'string' && isDecisionId(given) ? given : undefined);

const readLimit = objectOf<LimitLine>(
  {
    revision: number,
    namespace: string,
    policy: string,
    limit: string,
    unit: string,
    per: string,
    quota: number,
    windowSeconds: number,
    period: string,
    remaining: number,
    requested: number,
  },
  { burst: number, ahead: number, debt: number, reserved: number, extra: number },
);

const readDecision = objectOf<DecisionLine>(
  {
    event: string,
    id: decisionId,
    ts: number,
    revision: number,
    outcome: string,
    class: string,
    reason: string,
    policy: string,
    tenant: string,
    agent: string,
    user: string,
    userVerified: boolean,
    session: string,
    pod: string,
    kind: string,
    upstream: string,
    model: string,
    tool: string,
    waitMs: number,
    heldMs: number,
    askedMs: number,
    outputCap: number,
    limits: (given) => (Array.isArray(given) && given.every(readLimit) ? given : undefined),
  },
  {
    detail: string,
    route: string,
    host: string,
    keys: readKeys,
    fromModel: flag,
    modelChange: objectOf<ModelChange>(
      {
        from: string,
        to: string,
        policy: string,
        limit: string,
        fromSpentPercent: number,
        isShadow: boolean,
      },
      { spentPercent: number },
    ),
    budgetNote: objectOf<BudgetNote>(
      { outcome: string, policy: string, limit: string, isSigned: boolean },
      {},
    ),
    priorities: objectOf<Priorities>({ namespace: priority, cluster: priority }, {}),
    priceGuessed: flag,
    subscription: flag,
  },
);

const readSettlement = objectOf<SettleLine>(
  {
    event: string,
    id: decisionId,
    ts: number,
    outcome: string,
    status: number,
    reason: string,
    inputTokens: number,
    cacheReadTokens: number,
    cacheWriteTokens: number,
    outputTokens: number,
    costMicros: number,
    estimated: boolean,
    cut: boolean,
    durationMs: number,
    origin: string,
  },
  { host: string, priceGuessed: flag, costUnknown: flag, free: flag, subscription: flag },
);

function readKeys(raw: unknown): object | undefined {
  const keys = Object.entries(parseCustomValues(raw) ?? {});
  return keys.length === 0
    ? undefined
    : Object.fromEntries(keys.map(([part, value]) => [part, toPrintable(value, MAX_TEXT)]));
}

/**
 * Parses a line. It checks every field and makes every string printable, because files get edited, truncated and mixed
 * with other output. Text before the first brace (a log collector's prefix) is skipped, and unknown fields are dropped.
 * Returns undefined for anything but a complete decision log line. Never throws.
 */
export function parseLogLine(line: string): LogLine | undefined {
  return toLogLine(parseJsonText(line.slice(Math.max(0, line.indexOf('{')))));
}

/** Like `parseLogLine`, for JSON that has been parsed. It changes `raw`, and may return it. */
export function toLogLine(raw: unknown): LogLine | undefined {
  if (!isMap(raw)) return undefined;
  const line: Record<string, unknown> = raw;
  // Lines of earlier versions lack the fields that are set here.
  if (line.event === 'settle') {
    line.cut ??= false;
    return readSettlement(line);
  }
  line.askedMs ??= 0;
  line.outputCap ??= 0;
  return line.event === 'decision' ? readDecision(line) : undefined;
}
