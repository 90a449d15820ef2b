// One line of the ledger: what goes in, what it holds, and how it is read back. What a line may hold is listed here:
// never a prompt, a tool argument, a key or a path. `log-format.ts` writes it.

import type { Call, CallKind } from '../../core/call/call.ts';
import type { Usage } from '../../core/call/usage.ts';
import type { PeriodName } from '../../core/common/calendar.ts';
import { isMap } from '../../core/common/plain-value.ts';
import type { ModelChange } from '../../core/decide/cheaper-models.ts';
import type { Denial, DenyClass, Reason, Violation } from '../../core/denial/denial.ts';
import { isPriority, type Priorities } from '../../core/policy/priority.ts';
import { toPrintable } from '../../runtime/printable.ts';
import { isDecisionId } from '../call/decision-id.ts';
import type { Waited } from '../call/waited.ts';
import type { DECISION_OUTCOMES, SETTLE_OUTCOMES } from '../outcomes.ts';

export type DecisionOutcome = (typeof DECISION_OUTCOMES)[number];

/** What the proxy knows when a call is decided. */
export type Decision = {
  readonly id: string;
  readonly wallMs: number;
  /** Revision of the set of policies that decided. */
  readonly revision: number;
  readonly outcome: DecisionOutcome;
  readonly call: Call;
  /** The refusal (deny), or the one that was not enforced (shadow); undefined when admitted. */
  readonly denial: Denial | undefined;
  /** For admitted calls: the limit with the least room, if any limit matched. */
  readonly tightest: Violation | undefined;
  readonly waited: Waited;
  /** Output tokens that a strict limit left it; undefined where its cap is its own. */
  readonly outputCap?: number | undefined;
  readonly modelChange?: ModelChange | undefined;
  /** Of its agent; left out for a call that was allowed at once. */
  readonly priorities?: Priorities | undefined;
};

export type SettleOutcome = (typeof SETTLE_OUTCOMES)[number];

/** What the proxy knows when an admitted call is over. */
export type Settlement = {
  readonly id: string;
  readonly wallMs: number;
  readonly outcome: SettleOutcome;
  /** Status that the caller got; 0 when none was sent. */
  readonly status: number;
  /** Why the upstream failed; undefined where it did not. */
  readonly reason: Reason | undefined;
  /** What was charged; zeros for calls without tokens. */
  readonly usage: Usage;
  readonly costMicros: number;
  /** True when the provider reported no usage and the estimate was charged. */
  readonly estimated: boolean;
  /** The answer ended at the cap that a strict limit left it. */
  readonly cut?: boolean | undefined;
  /** From the parsed request to the end of the answer. */
  readonly durationMs: number;
  /** Who made the answer. */
  readonly origin: 'upstream' | 'flyball';
};

/** A limit with its numbers, as a line holds it. */
export type LimitLine = {
  readonly revision: number;
  /** '' for a ClusterRateLimitPolicy. */
  readonly namespace: string;
  readonly policy: string;
  readonly limit: string;
  readonly unit: string;
  /** Names of the key parts, separated by commas; '' for one bucket for all. */
  readonly per: string;
  readonly quota: number;
  readonly windowSeconds: number;
  /** Of a budget its calendar period, else ''. */
  readonly period: PeriodName | '';
  readonly remaining: number;
  readonly requested: number;
};

export type DecisionLine = {
  readonly event: 'decision';
  readonly id: string;
  readonly ts: number;
  readonly revision: number;
  readonly outcome: DecisionOutcome;
  readonly class: DenyClass | '';
  readonly reason: Reason | '';
  /** The policy that forbids the tool or has met a runaway, `namespace/name` or `/name`; '' where the limits say why. */
  readonly policy: string;
  /** What that policy does not allow, and by which rule. Other lines do not have it, nor do those of earlier versions. */
  readonly detail?: string;
  readonly tenant: string;
  readonly agent: string;
  readonly user: string;
  /** Whether the user was proven, or only named. */
  readonly userVerified: boolean;
  readonly session: string;
  readonly pod: string;
  readonly kind: CallKind;
  readonly upstream: string;
  readonly model: string;
  readonly tool: string;
  /** A tool call in the answer of a model, and no request. Other lines do not have it. */
  readonly fromModel?: true;
  /** Of a call that got a cheaper model, which is `model`, or in Shadow would have. */
  readonly modelChange?: ModelChange;
  /** Of a call that was held or denied, unless they are Normal. */
  readonly priorities?: Priorities;
  readonly waitMs: number;
  readonly heldMs: number;
  /** How long it waited for owners of shared limits to answer. */
  readonly askedMs: number;
  /** Output tokens that a strict limit left it; 0 where its cap is its own. */
  readonly outputCap: number;
  /** Refused: the violated limits, the binding one first. Admitted: the tightest one. At most 8. */
  readonly limits: readonly LimitLine[];
};

export type SettleLine = {
  readonly event: 'settle';
  readonly id: string;
  readonly ts: number;
  readonly outcome: SettleOutcome;
  readonly status: number;
  readonly reason: Reason | '';
  readonly inputTokens: number;
  readonly cacheReadTokens: number;
  readonly cacheWriteTokens: number;
  readonly outputTokens: number;
  readonly costMicros: number;
  readonly estimated: boolean;
  readonly cut: boolean;
  readonly durationMs: number;
  readonly origin: 'upstream' | 'flyball';
};

export type LogLine = DecisionLine | SettleLine;

/** More than any writer of ours lets through. */
const MAX_TEXT = 256;

type FieldType = 'string' | 'number' | 'boolean';

const LIMIT_FIELDS: Readonly<Record<keyof LimitLine, FieldType>> = {
  revision: 'number',
  namespace: 'string',
  policy: 'string',
  limit: 'string',
  unit: 'string',
  per: 'string',
  quota: 'number',
  windowSeconds: 'number',
  period: 'string',
  remaining: 'number',
  requested: 'number',
};

const DECISION_FIELDS: Readonly<
  Record<
    Exclude<keyof DecisionLine, 'limits' | 'fromModel' | 'detail' | 'priorities' | 'modelChange'>,
    FieldType
  >
> = {
  event: 'string',
  id: 'string',
  ts: 'number',
  revision: 'number',
  outcome: 'string',
  class: 'string',
  reason: 'string',
  policy: 'string',
  tenant: 'string',
  agent: 'string',
  user: 'string',
  userVerified: 'boolean',
  session: 'string',
  pod: 'string',
  kind: 'string',
  upstream: 'string',
  model: 'string',
  tool: 'string',
  waitMs: 'number',
  heldMs: 'number',
  askedMs: 'number',
  outputCap: 'number',
};

const CHANGE_FIELDS: Readonly<Record<Exclude<keyof ModelChange, 'spentPercent'>, FieldType>> = {
  from: 'string',
  to: 'string',
  policy: 'string',
  limit: 'string',
  fromSpentPercent: 'number',
  isShadow: 'boolean',
};

const SETTLE_FIELDS: Readonly<Record<keyof SettleLine, FieldType>> = {
  event: 'string',
  id: 'string',
  ts: 'number',
  outcome: 'string',
  status: 'number',
  reason: 'string',
  inputTokens: 'number',
  cacheReadTokens: 'number',
  cacheWriteTokens: 'number',
  outputTokens: 'number',
  costMicros: 'number',
  estimated: 'boolean',
  cut: 'boolean',
  durationMs: 'number',
  origin: 'string',
};

/**
 * Reads a line with every field checked and every text made printable, because files are edited, cut and mixed with
 * other output. What stands before the first brace (the prefix of a log collector) is skipped. Undefined for anything
 * that is not a whole ledger line; unknown fields are kept out of the result. Never throws.
 */
export function parseLogLine(line: string): LogLine | undefined {
  const raw = parseObject(line.slice(Math.max(0, line.indexOf('{'))));
  if (raw === undefined || typeof raw.id !== 'string' || !isDecisionId(raw.id)) return undefined;
  if (raw.event === 'settle') {
    // Each field has the type that the table gives it; its words are those of the process that wrote them.
    return pick({ cut: false, ...raw }, SETTLE_FIELDS) as SettleLine | undefined;
  }
  if (raw.event !== 'decision' || !Array.isArray(raw.limits)) return undefined;
  // Lines of earlier versions do not say these.
  const decision = pick({ askedMs: 0, outputCap: 0, ...raw }, DECISION_FIELDS);
  const limits = raw.limits.map((limit: unknown) => (isMap(limit) ? pick(limit, LIMIT_FIELDS) : undefined));
  if (decision === undefined || limits.includes(undefined)) return undefined;
  // As above.
  return {
    ...decision,
    ...(raw.fromModel === true && { fromModel: true }),
    ...(typeof raw.detail === 'string' && { detail: toPrintable(raw.detail, MAX_TEXT) }),
    ...readPriorities(raw.priorities),
    ...readModelChange(raw.modelChange),
    limits,
  } as unknown as DecisionLine;
}

function readPriorities(raw: unknown): Pick<DecisionLine, 'priorities'> {
  const { namespace, cluster } = isMap(raw) ? raw : {};
  return isPriority(namespace) && isPriority(cluster) ? { priorities: { namespace, cluster } } : {};
}

function readModelChange(raw: unknown): { readonly modelChange?: object } {
  if (!isMap(raw)) return {};
  const change = pick(raw, CHANGE_FIELDS);
  return change === undefined ? {} : { modelChange: { ...change, ...pick(raw, { spentPercent: 'number' }) } };
}

function parseObject(json: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const value: unknown = JSON.parse(json);
    return isMap(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

function pick(
  raw: Readonly<Record<string, unknown>>,
  fields: Readonly<Record<string, FieldType>>,
): object | undefined {
  const picked: Record<string, unknown> = {};
  for (const [name, type] of Object.entries(fields)) {
    const value = raw[name];
    if (typeof value !== type || value === Number.POSITIVE_INFINITY) return undefined;
    picked[name] = typeof value === 'string' ? toPrintable(value, MAX_TEXT) : value;
  }
  return picked;
}
