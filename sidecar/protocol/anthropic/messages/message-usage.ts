// Reads the usage of the messages API, from a plain answer or from two kinds of stream event.

import type { Usage } from '../../../../core/call/usage.ts';
import { readFieldsIfObject } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { MAX_WORD_BYTES } from '../../read-answer/answer-shape.ts';
import { readTokens } from '../../token-count.ts';
import type { UsageCollector } from '../../usage-collector.ts';

const OPEN_ARRAY = 0x5b;

const TOKENS = [
  'input_tokens',
  'output_tokens',
  'cache_read_input_tokens',
  'cache_creation_input_tokens',
] as const;
/** Counts within `cache_creation` and `server_tool_use`. */
const INNER = ['ephemeral_1h_input_tokens', 'web_search_requests'] as const;
const COUNTS = [...TOKENS, ...INNER] as const;
const WORDS = ['type', 'model', 'service_tier', 'speed', 'inference_geo'] as const;

const INNER_KEYS = new JsonKeyTable(INNER);
const ITERATION_KEYS = new JsonKeyTable([...TOKENS, ...WORDS, 'cache_creation', 'server_tool_use']);
const USAGE_KEYS = new JsonKeyTable([...ITERATION_KEYS.names, 'iterations']);

/** The fields of a usage object, or of one of its iterations. */
type ReportedFields = { [Name in (typeof COUNTS)[number]]?: number | undefined } & {
  [Name in (typeof WORDS)[number]]?: string | undefined;
};

/**
 * Types of `iterations` that are billed but not included in the top-level counts. Message iterations are included
 * there. The exception is a model that declined so that another one answered, which is not billed.
 */
const BILLED_BESIDE: ReadonlySet<string | undefined> = new Set(['compaction', 'advisor_message']);

/** The usage reported for one message, by a plain answer or by consecutive stream events. */
export class MessageUsage implements UsageCollector {
  usage: Usage | undefined = undefined;
  private known: ReportedFields = {};
  private beside: readonly Usage[] = [];

  read(scan: JsonScan): (() => void) | undefined {
    const reported: ReportedFields = {};
    let beside: readonly Usage[] | undefined;
    readFieldsIfObject(scan, USAGE_KEYS, (name) => {
      if (name === 'iterations') beside = readIterations(scan);
      else readMember(scan, reported, name);
    });
    const isReport = this.usage !== undefined || TOKENS.some((name) => reported[name] !== undefined);
    if (scan.problem !== undefined || (!isReport && beside === undefined)) return undefined;
    return () => this.add(reported, beside ?? this.beside);
  }

  private add(reported: ReportedFields, beside: readonly Usage[]): void {
    this.known = merge(this.known, reported);
    this.beside = beside;
    this.usage = withParts(toUsage(this.known), beside);
  }
}

/**
 * Counts are cumulative, so the last one wins. An absent or null field keeps its earlier value. So does an input count
 * of 0, which some servers send for counts that they do not repeat.
 */
function merge(known: ReportedFields, reported: ReportedFields): ReportedFields {
  const merged: ReportedFields = {};
  for (const name of WORDS) merged[name] = reported[name] ?? known[name];
  for (const name of COUNTS) {
    const isFilled = reported[name] === 0 && name !== 'output_tokens';
    merged[name] = isFilled ? (known[name] ?? 0) : (reported[name] ?? known[name]);
  }
  return merged;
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

/**
 * Consumes `iterations`. Returns those that are billed in addition to the message, or undefined if the value is not a
 * list.
 */
function readIterations(scan: JsonScan): readonly Usage[] | undefined {
  if (scan.peek() !== OPEN_ARRAY) {
    scan.skip();
    return undefined;
  }
  const beside: Usage[] = [];
  scan.enterArray();
  while (scan.nextItem()) {
    const reported: ReportedFields = {};
    readFieldsIfObject(scan, ITERATION_KEYS, (name) => readMember(scan, reported, name));
    if (BILLED_BESIDE.has(reported.type)) beside.push(toUsage(reported));
  }
  return beside;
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

/** Adds the separately billed iterations to the message. Searches count for the total, and not for any part. */
function withParts(message: Usage, beside: readonly Usage[]): Usage {
  if (beside.length === 0) return message;
  const parts = [message, ...beside].map((part) => ({ ...part, webSearches: undefined }));
  const sum = (
    name: 'inputTokens' | 'cacheReadTokens' | 'cacheWriteTokens' | 'hourCacheWriteTokens' | 'outputTokens',
  ) => parts.reduce((tokens, part) => tokens + (part[name] ?? 0), 0);
  return {
    ...message,
    inputTokens: sum('inputTokens'),
    cacheReadTokens: sum('cacheReadTokens'),
    cacheWriteTokens: sum('cacheWriteTokens'),
    hourCacheWriteTokens: sum('hourCacheWriteTokens'),
    outputTokens: sum('outputTokens'),
    parts,
  };
}
