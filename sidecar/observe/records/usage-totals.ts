// Usage totals by agent, upstream and model, for the table at the end of `flyball run`.

import type { Call } from '../../../core/call/call.ts';
import { totalInputTokens } from '../../../core/call/counted-tokens.ts';
import type { Usage } from '../../../core/call/usage.ts';
import { rememberLast } from '../../../core/common/remember-last.ts';
import type { DenyClass, Reason } from '../../../core/denial/denial.ts';
import { type CacheAmounts, toCacheAmounts } from '../../../core/history/cache-usage.ts';
import { CACHE_AMOUNTS } from '../../../core/history/hour-sum.ts';

/**
 * One agent's usage of one model or upstream. The fields are JSON keys of `GET /v1/usage`, in which `admitted` means
 * allowed and `refused` means denied.
 */
export type UsageRow = CacheAmounts & {
  readonly agent: string;
  readonly upstream: string;
  /** The provider that bills the calls. Present only if it is known, and the upstream has another name. */
  readonly seller?: string | undefined;
  /** The model, or the tool for calls that have no model. */
  readonly subject: string;
  /** Present only if the row counts tool calls in a model's responses, not requests. */
  readonly fromModel?: true;
  readonly admitted: number;
  /** The number of allowed calls that were held first, and their total hold time. */
  readonly held: number;
  readonly heldMs: number;
  readonly refused: number;
  /** Denials by class; only classes that occurred. */
  readonly refusals: Readonly<Partial<Record<DenyClass, number>>>;
  /** How many of `refused` were not denied, but failed at their upstream. Omitted if 0. */
  readonly upstreamFailures?: number | undefined;
  /** Allowed calls that a Shadow policy would have denied. */
  readonly wouldRefuse: number;
  /** The last call that was denied, or would have been. */
  readonly lastRefusal?: LastDenial | undefined;
  /** The calls under an enforced plan ceiling that brought no usable reading. Omitted if 0. */
  readonly callsWithoutPlanReading?: number | undefined;
  /** Includes cached input tokens. */
  readonly inputTokens: number;
  readonly outputTokens: number;
  readonly spendMicros: number;
  /**
   * The number of calls whose token and dollar amounts are estimated, because the provider did not fully report their
   * usage. Omitted if 0.
   */
  readonly estimatedCalls?: number | undefined;
  /** The part of `spendMicros` whose price is a guess. Absent if there is none. */
  readonly guessedMicros?: number | undefined;
  /** The number of calls whose cost is unknown, in whole or in part. `spendMicros` lacks that cost. Omitted if 0. */
  readonly unpricedCalls?: number | undefined;
  /** The part of `spendMicros` that is a list-price equivalent, because a subscription paid. Absent if there is none. */
  readonly subscriptionMicros?: number | undefined;
};

/** Sets `seller` in the rows of these upstreams. */
export function withSellers(
  rows: readonly UsageRow[],
  upstreams: ReadonlyMap<
    string,
    { readonly seller?: { readonly name: string; readonly isGateway?: true } | undefined }
  >,
): UsageRow[] {
  return rows.map((row) => {
    const { name = row.upstream, isGateway } = upstreams.get(row.upstream)?.seller ?? {};
    return name === row.upstream || isGateway ? row : { ...row, seller: name };
  });
}

/** Why a call was denied, and the id of that decision. */
export type LastDenial = { readonly reason: Reason; readonly id: string };

/** The sum of several rows. */
export type UsageSum = Pick<
  UsageRow,
  | 'admitted'
  | 'held'
  | 'refused'
  | 'wouldRefuse'
  | 'inputTokens'
  | 'outputTokens'
  | 'spendMicros'
  | 'estimatedCalls'
  | 'guessedMicros'
  | 'unpricedCalls'
  | 'subscriptionMicros'
  | keyof CacheAmounts
>;

/**
 * Adds rows up. Tool calls in a model's response do not count as allowed calls; the model call does. Upstream failures
 * do not count as denials.
 */
export function sumUsage(rows: readonly UsageRow[]): UsageSum {
  const sum: Writable<UsageSum> = {
    admitted: 0,
    held: 0,
    refused: 0,
    wouldRefuse: 0,
    inputTokens: 0,
    outputTokens: 0,
    spendMicros: 0,
  };
  let estimatedCalls = 0;
  let guessedMicros = 0;
  let unpricedCalls = 0;
  for (const row of rows) {
    sum.admitted += row.fromModel ? 0 : row.admitted;
    sum.held += row.held;
    sum.refused += row.refused - (row.upstreamFailures ?? 0);
    sum.wouldRefuse += row.wouldRefuse;
    sum.inputTokens += row.inputTokens;
    sum.outputTokens += row.outputTokens;
    sum.spendMicros += row.spendMicros;
    estimatedCalls += row.estimatedCalls ?? 0;
    guessedMicros += row.guessedMicros ?? 0;
    unpricedCalls += row.unpricedCalls ?? 0;
    addCacheAmounts(sum, row);
    addSubscription(sum, row.subscriptionMicros);
  }
  return {
    ...sum,
    ...(estimatedCalls > 0 && { estimatedCalls }),
    ...(guessedMicros > 0 && { guessedMicros }),
    ...(unpricedCalls > 0 && { unpricedCalls }),
  };
}

type Writable<Fields> = { -readonly [Key in keyof Fields]: Fields[Key] };

/** Adds cache amounts, omitting those that are 0. */
function addCacheAmounts(sum: Writable<CacheAmounts>, more: CacheAmounts): void {
  for (const name of CACHE_AMOUNTS) if (more[name]) sum[name] = (sum[name] ?? 0) + more[name];
}

function addSubscription(sum: Writable<UsageSum>, micros: number | undefined): void {
  if (micros) sum.subscriptionMicros = (sum.subscriptionMicros ?? 0) + micros;
}

type Mutable = Writable<UsageRow> & {
  refusals: Partial<Record<DenyClass, number>>;
};

type RowKey = Pick<UsageRow, 'agent' | 'upstream' | 'subject' | 'fromModel'>;

/**
 * Maximum number of rows. Beyond that, each listed agent gets one row, and all unlisted agents share one. The bound is
 * needed because callers choose names: of models, tools, upstreams (over gRPC) and unlisted agents.
 */
const MAX_ROWS = 1_000;
const OTHER = 'other';

const FROM_MODEL = { fromModel: true } as const;

/** Sums decisions and settlements by agent, upstream and model. */
export class UsageTotals {
  readonly #rows = new Map<string, Mutable>();

  /** The number of rows. */
  get size(): number {
    return this.#rows.size;
  }

  /** Counts a decision. `denyClass` is undefined for a call that was allowed after `heldMs` (0 = immediately). */
  decided(call: Call, denyClass: DenyClass | undefined, heldMs: number): void {
    const row = this.#rowOf(call);
    if (denyClass === undefined) {
      row.admitted += 1;
      row.held += heldMs > 0 ? 1 : 0;
      row.heldMs += heldMs;
    } else {
      row.refused += 1;
      row.refusals[denyClass] = (row.refusals[denyClass] ?? 0) + 1;
    }
  }

  /** Records the denial of a decision. `isShadow` means that it was not enforced. */
  denied(call: Call, denial: LastDenial, isShadow: boolean): void {
    const row = this.#rowOf(call);
    row.lastRefusal = denial;
    if (isShadow) row.wouldRefuse += 1;
  }

  /** Marks a counted denial as a failure of the upstream. */
  failed(call: Call): void {
    const row = this.#rowOf(call);
    row.upstreamFailures = (row.upstreamFailures ?? 0) + 1;
  }

  /** Adds the usage of an allowed call that has ended. */
  settled(call: Call, usage: Usage | undefined, spendMicros: number | undefined, isEstimated = false): void {
    const row = this.#rowOf(call);
    if (usage !== undefined) {
      row.inputTokens += totalInputTokens(usage);
      row.outputTokens += usage.outputTokens;
      addCacheAmounts(row, toCacheAmounts(usage, isEstimated));
    }
    row.spendMicros += spendMicros ?? 0;
    if (call.isSubscription) addSubscription(row, spendMicros);
    if (isEstimated && (usage !== undefined || spendMicros))
      row.estimatedCalls = (row.estimatedCalls ?? 0) + 1;
  }

  /** Marks this amount of the settled spend as based on a guessed price. */
  guessed(call: Call, micros: number): void {
    const row = this.#rowOf(call);
    row.guessedMicros = (row.guessedMicros ?? 0) + micros;
  }

  /** Counts a settled call whose cost is unknown, in whole or in part. */
  unpriced(call: Call): void {
    const row = this.#rowOf(call);
    row.unpricedCalls = (row.unpricedCalls ?? 0) + 1;
  }

  /** Attributes this amount of the settled spend to prompt cache misses. */
  lostToCache(call: Call, cacheLostMicros: number): void {
    addCacheAmounts(this.#rowOf(call), { cacheLostMicros });
  }

  /** Counts a call under a plan ceiling that brought no usable reading. */
  lackedPlanReading(call: Call): void {
    const row = this.#rowOf(call);
    row.callsWithoutPlanReading = (row.callsWithoutPlanReading ?? 0) + 1;
  }

  /** All rows, by agent, upstream and subject. */
  rows(): UsageRow[] {
    return [...this.#rows.entries()]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([, row]) => ({ ...row, refusals: { ...row.refusals } }));
  }

  #rowOf(call: Call): Mutable {
    const subject = call.kind === 'LLM' ? call.model : call.tool;
    const known = this.#rows.get(toKey(call.agent, call.upstream, subject, call.isFromModel));
    if (known !== undefined) return known;
    const origin = call.isFromModel ? FROM_MODEL : undefined;
    if (this.#rows.size < MAX_ROWS)
      return this.#row({ agent: call.agent, upstream: call.upstream, subject, ...origin });
    return this.#row({
      agent: call.agentListed ? call.agent : OTHER,
      upstream: OTHER,
      subject: OTHER,
      ...origin,
    });
  }

  #row(who: RowKey): Mutable {
    const key = toKey(who.agent, who.upstream, who.subject, who.fromModel);
    let row = this.#rows.get(key);
    if (row === undefined) {
      row = {
        ...who,
        admitted: 0,
        held: 0,
        heldMs: 0,
        refused: 0,
        refusals: {},
        wouldRefuse: 0,
        inputTokens: 0,
        outputTokens: 0,
        spendMicros: 0,
      };
      this.#rows.set(key, row);
    }
    return row;
  }
}

const toKey = rememberLast(
  (agent: string, upstream: string, subject: string, fromModel: boolean | undefined) =>
    `${agent}\n${upstream}\n${subject}${fromModel ? '\n' : ''}`,
);
