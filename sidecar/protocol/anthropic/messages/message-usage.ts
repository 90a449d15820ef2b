// Reads the usage of the Messages API, from a non-streaming response or from two kinds of stream event.

import type { Usage } from '../../../../core/call/usage.ts';
import { readFieldsIfObject } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { COST_FIELDS, isCostField, ReportedCost } from '../../openai/reported-cost.ts';
import { MAX_WORD_BYTES } from '../../read-response/response-shape.ts';
import { readTokens } from '../../token-count.ts';
import type { UsageCollector } from '../../usage-collector.ts';

const OPEN_ARRAY = 0x5b;

const TOKENS = [
  'input_tokens',
  'output_tokens',
  'cache_read_input_tokens',
  'cache_creation_input_tokens',
] as const;
/** The counts that are nested inside `cache_creation` and `server_tool_use`. */
const INNER = ['ephemeral_1h_input_tokens', 'web_search_requests'] as const;
const COUNTS = [...TOKENS, ...INNER] as const;
const WORDS = ['type', 'model', 'service_tier', 'speed', 'inference_geo'] as const;

const INNER_KEYS = new JsonKeyTable(INNER);
const ITERATION_KEYS = new JsonKeyTable([...TOKENS, ...WORDS, 'cache_creation', 'server_tool_use']);
const USAGE_KEYS = new JsonKeyTable([...ITERATION_KEYS.names, 'iterations', ...COST_FIELDS]);

/** The fields of a usage object, or of one of its iterations. */
type ReportedFields = { [Name in (typeof COUNTS)[number]]?: number | undefined } & {
  [Name in (typeof WORDS)[number]]?: string | undefined;
};

/**
 * Maximum number of model fallbacks tracked. It far exceeds any real request, and bounds the memory used for a faulty
 * stream.
 */
const MAX_HANDOVERS = 64;

/** An entry of `usage.iterations`. */
type Iteration = { readonly type: string | undefined; readonly usage: Usage };

/** The per-attempt details of a response, in addition to its top-level counts. */
type Attempts = {
  readonly iterations: readonly Iteration[];
  /**
   * One entry for each model that triggered a fallback, in order. An entry is true if that model's refusal was in an
   * unbilled category.
   */
  readonly freeHandovers: readonly boolean[];
  /** Whether the last model's refusal was in an unbilled category. */
  readonly isFreeStop: boolean;
};

const REFUSAL_KEYS = new JsonKeyTable(['type', 'category']);

/** Refusal categories that are not billed. `undefined` means no category. Unknown categories count as billed. */
const FREE: ReadonlySet<string | undefined> = new Set(['cyber', 'cryptanalysis', 'general_harms', undefined]);

/** Types of iterations that are billed, and never included in the top-level counts. */
const BILLED_SEPARATELY: ReadonlySet<string | undefined> = new Set(['compaction', 'advisor_message']);

/** The usage reported for one message, by a non-streaming response or by consecutive stream events. */
export class MessageUsage implements UsageCollector, Attempts {
  iterations: readonly Iteration[] = [];
  readonly freeHandovers: boolean[] = [];
  isFreeStop = false;
  private known: ReportedFields | undefined = undefined;
  private cost: ReportedCost | undefined = undefined;
  private startedUncached = false;

  get usage(): Usage | undefined {
    if (this.known === undefined) return undefined;
    const billed = billedUsage(toUsage(this.known), this);
    const usage: Usage =
      this.startedUncached && billed.cacheReadTokens > 0 ? { ...billed, isCacheReportedLate: true } : billed;
    return this.cost?.addTo(usage) ?? usage;
  }

  read(scan: JsonScan): (() => void) | undefined {
    return this.readReport(scan, false);
  }

  /**
   * Reads one of three fields: the initial `usage` of a stream, the `trigger` of a fallback block, or `stop_details`.
   */
  readDetail(scan: JsonScan, key: string): (() => void) | undefined {
    if (key === 'usage') return this.readReport(scan, true);
    const isFree = readIsFreeRefusal(scan);
    return () => {
      if (key === 'stop_details') this.isFreeStop = isFree;
      else if (this.freeHandovers.length < MAX_HANDOVERS) this.freeHandovers.push(isFree);
    };
  }

  private readReport(scan: JsonScan, isStart: boolean): (() => void) | undefined {
    const reported: ReportedFields = {};
    let iterations: readonly Iteration[] | undefined;
    let cost: ReportedCost | undefined;
    readFieldsIfObject(scan, USAGE_KEYS, (name) => {
      if (name === 'iterations') iterations = readIterations(scan);
      else if (isCostField(name)) {
        cost ??= new ReportedCost();
        cost.read(scan, name);
      } else readMember(scan, reported, name);
    });
    const isReport = this.known !== undefined || TOKENS.some((name) => reported[name] !== undefined);
    if (scan.problem !== undefined || (!isReport && iterations === undefined)) return undefined;
    return () => {
      this.known = merge(this.known ?? {}, reported);
      this.iterations = iterations ?? this.iterations;
      if (isStart) this.startedUncached = Boolean(reported.input_tokens) && cacheTokensOf(reported) === 0;
      // Ignore the initial cost: it excludes the output, so a truncated stream would be undercharged.
      if (!isStart) this.cost = cost ?? this.cost;
    };
  }
}

/**
 * Merges a usage report into the earlier ones. Counts are cumulative, so the last one wins. An absent or null field
 * keeps its earlier value. So does an input count of 0, because some servers send 0 instead of repeating a count.
 * The exception is input that has moved to the cache counts: Kimi first reports the whole prompt as uncached.
 */
function merge(known: ReportedFields, reported: ReportedFields): ReportedFields {
  const merged: ReportedFields = {};
  for (const name of WORDS) merged[name] = reported[name] ?? known[name];
  for (const name of COUNTS) {
    const isFilled = reported[name] === 0 && name !== 'output_tokens';
    merged[name] = isFilled ? (known[name] ?? 0) : (reported[name] ?? known[name]);
  }
  if (reported.input_tokens === 0) {
    const moved = Math.max(0, cacheTokensOf(merged) - cacheTokensOf(known));
    merged.input_tokens = Math.max(0, (known.input_tokens ?? 0) - moved);
  }
  return merged;
}

function cacheTokensOf(fields: ReportedFields): number {
  return (fields.cache_read_input_tokens ?? 0) + (fields.cache_creation_input_tokens ?? 0);
}

/** Consumes the value of this member. */
function readMember(
  scan: JsonScan,
  reported: ReportedFields,
  name: (typeof ITERATION_KEYS.names)[number],
): void {
  switch (name) {
    case 'cache_creation':
    case 'server_tool_use':
      readFieldsIfObject(scan, INNER_KEYS, (inner) => {
        reported[inner] = readTokens(scan);
      });
      break;
    case 'type':
    case 'model':
    case 'service_tier':
    case 'speed':
    case 'inference_geo':
      reported[name] = scan.readString(MAX_WORD_BYTES);
      break;
    default:
      reported[name] = readTokens(scan);
  }
}

/** Consumes `iterations`. Returns undefined if the value is not a list. */
function readIterations(scan: JsonScan): readonly Iteration[] | undefined {
  if (scan.peek() !== OPEN_ARRAY) {
    scan.skip();
    return undefined;
  }
  const iterations: Iteration[] = [];
  scan.enterArray();
  while (scan.nextItem()) {
    const reported: ReportedFields = {};
    readFieldsIfObject(scan, ITERATION_KEYS, (name) => readMember(scan, reported, name));
    iterations.push({ type: reported.type, usage: toUsage(reported) });
  }
  return iterations;
}

/** Fast mode is priced as a tier. `us` is the only region that can be requested; anything else is global. */
function toUsage(reported: ReportedFields): Usage {
  const { speed, inference_geo: region } = reported;
  return {
    inputTokens: reported.input_tokens ?? 0,
    cacheReadTokens: reported.cache_read_input_tokens ?? 0,
    cacheWriteTokens: reported.cache_creation_input_tokens ?? 0,
    outputTokens: reported.output_tokens ?? 0,
    hourCacheWriteTokens: reported.ephemeral_1h_input_tokens,
    webSearches: reported.web_search_requests,
    model: reported.model,
    tier: speed === 'fast' ? speed : reported.service_tier,
    isRegional: region === undefined ? undefined : region === 'us',
  };
}

// Determines which attempts at a message Anthropic bills. With `fallbacks`, several models may attempt a message. A
// model's refusal reports its tokens whether or not it is billed. It is free only before any output, and only in some
// categories (`build-with-claude/refusals-and-fallback/pricing` and `server-side-fallback/pricing` in Claude's docs).

/**
 * Consumes `stop_details` or a `trigger`. Returns true for a model refusal that is not billed if it occurs before any
 * output.
 */
function readIsFreeRefusal(scan: JsonScan): boolean {
  const fields: { type?: string | undefined; category?: string | undefined } = {};
  readFieldsIfObject(scan, REFUSAL_KEYS, (name) => {
    fields[name] = scan.readString(MAX_WORD_BYTES);
  });
  return fields.type === 'refusal' && FREE.has(fields.category);
}

/**
 * Returns the billed usage of a message, given its top-level counts. The result covers the last attempt, plus every
 * other billed prompt. Web searches are counted in the total only, not per attempt.
 */
function billedUsage(message: Usage, { iterations, freeHandovers, isFreeStop }: Attempts): Usage {
  if (iterations.length === 0 && !isFreeStop) return message;
  // After a fallback, the top-level counts of a stream mix those of the first and the last model.
  const fallback = iterations.findLast(({ type }) => type === 'fallback_message')?.usage;
  const last = fallback ?? message;
  const beside = iterations.flatMap(({ type, usage }) => (BILLED_SEPARATELY.has(type) ? [usage] : []));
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

/**
 * Returns the usage that was billed before the fallback model's final prompt. One model can have several prompts if it
 * runs provider tools.
 */
function billedBefore(iterations: readonly Iteration[], freeHandovers: readonly boolean[]): Usage[] {
  const prompts = iterations.flatMap(({ type, usage }) => (type === 'message' ? [usage] : []));
  return [...Map.groupBy(prompts, ({ model }) => model).values()]
    .filter((attempt, at) => !freeHandovers[at] || attempt.some(({ outputTokens }) => outputTokens > 0))
    .flat();
}
