// Which of the prompts of one message Anthropic bills. With `fallbacks`, several models may attempt a message. A
// model's refusal reports its tokens whether or not it is billed. It is free only before any output, and only in some
// categories (`build-with-claude/refusals-and-fallback/pricing` and `server-side-fallback/pricing` in Claude's docs).

import type { Usage } from '../../../../core/call/usage.ts';
import { readFieldsIfObject } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { MAX_WORD_BYTES } from '../../read-answer/answer-shape.ts';

/** An entry of `usage.iterations`. */
export type Iteration = { readonly type: string | undefined; readonly usage: Usage };

/** What an answer says about its prompts, besides its top-level counts. */
export type Attempts = {
  readonly iterations: readonly Iteration[];
  /** For each model that handed over, in their order: whether it refused in a free category. */
  readonly freeHandovers: readonly boolean[];
  /** The last model refused in a free category. */
  readonly isFreeStop: boolean;
};

const REFUSAL_KEYS = new JsonKeyTable(['type', 'category']);

/** `undefined` is a model's refusal without a category. One that is not known here counts as billed. */
const FREE: ReadonlySet<string | undefined> = new Set(['cyber', 'cryptanalysis', 'general_harms', undefined]);

/** Types of iterations that are billed, and never included in the top-level counts. */
const BILLED_BESIDE: ReadonlySet<string | undefined> = new Set(['compaction', 'advisor_message']);

/** Consumes `stop_details` or a `trigger`. True for a model's refusal that is free if it comes before any output. */
export function readIsFreeRefusal(scan: JsonScan): boolean {
  const fields: { type?: string | undefined; category?: string | undefined } = {};
  readFieldsIfObject(scan, REFUSAL_KEYS, (name) => {
    fields[name] = scan.readString(MAX_WORD_BYTES);
  });
  return fields.type === 'refusal' && FREE.has(fields.category);
}

/**
 * The usage of a message with these top-level counts. Its counts are those of the last attempt and of every other billed
 * prompt. Searches count for the total, and not for any part.
 */
export function billedUsage(message: Usage, { iterations, freeHandovers, isFreeStop }: Attempts): Usage {
  if (iterations.length === 0 && !isFreeStop) return message;
  // After a handover, the top-level counts of a stream mix those of the first and the last model.
  const fallback = iterations.findLast(({ type }) => type === 'fallback_message')?.usage;
  const last = fallback ?? message;
  const beside = iterations.flatMap(({ type, usage }) => (BILLED_BESIDE.has(type) ? [usage] : []));
  const others = fallback ? [...billedBefore(iterations, freeHandovers), ...beside] : beside;
  const isFree = isFreeStop && last.outputTokens === 0;
  if (last === message && others.length === 0 && !isFree) return message;
  const sum = (
    name: 'inputTokens' | 'cacheReadTokens' | 'cacheWriteTokens' | 'hourCacheWriteTokens' | 'outputTokens',
  ) => others.reduce((tokens, part) => tokens + (part[name] ?? 0), last[name] ?? 0);
  return {
    ...message,
    model: last.model,
    inputTokens: sum('inputTokens'),
    cacheReadTokens: sum('cacheReadTokens'),
    cacheWriteTokens: sum('cacheWriteTokens'),
    hourCacheWriteTokens: sum('hourCacheWriteTokens'),
    outputTokens: sum('outputTokens'),
    parts: (isFree ? others : [last, ...others]).map((part) => ({ ...part, webSearches: undefined })),
  };
}

/** The billed prompts before the last one of a fallback. A model has several if it runs the provider's tools. */
function billedBefore(iterations: readonly Iteration[], freeHandovers: readonly boolean[]): Usage[] {
  const prompts = iterations.flatMap(({ type, usage }) => (type === 'message' ? [usage] : []));
  return [...Map.groupBy(prompts, ({ model }) => model).values()]
    .filter((attempt, at) => !freeHandovers[at] || attempt.some(({ outputTokens }) => outputTokens > 0))
    .flat();
}
