// Reads the usage of the messages API, from a plain answer or from two kinds of stream event.

import type { Usage } from '../../../../core/call/usage.ts';
import { MAX_WORD_BYTES } from '../../read-answer/answer-shape.ts';
import { readFieldsIfObject } from '../../json/json-fields.ts';
import { KeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { readTokens } from '../../token-count.ts';
import type { UsageReport } from '../../usage-report.ts';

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

const INNER_KEYS = new KeyTable(INNER);
const ITERATION_KEYS = new KeyTable([...TOKENS, ...WORDS, 'cache_creation', 'server_tool_use']);
const USAGE_KEYS = new KeyTable([...ITERATION_KEYS.names, 'iterations']);

/** The fields of a usage object, or of one of its iterations. */
type Said = { [Name in (typeof COUNTS)[number]]?: number | undefined } & {
  [Name in (typeof WORDS)[number]]?: string | undefined;
};

/**
 * Types of `iterations` that are billed but not included in the top-level counts. Message iterations are included
 * there. The exception is a model that declined so that another one answered, which is not billed.
 */
const BILLED_BESIDE: ReadonlySet<string | undefined> = new Set(['compaction', 'advisor_message']);

/** The usage reported for one message, by a plain answer or by consecutive stream events. */
export class MessageUsage implements UsageReport {
  usage: Usage | undefined = undefined;
  private known: Said = {};
  private beside: readonly Usage[] = [];

  read(scan: JsonScan): (() => void) | undefined {
    const said: Said = {};
    let beside: readonly Usage[] | undefined;
    readFieldsIfObject(scan, USAGE_KEYS, (name) => {
      if (name === 'iterations') beside = readIterations(scan);
      else readMember(scan, said, name);
    });
    const isReport = this.usage !== undefined || TOKENS.some((name) => said[name] !== undefined);
    if (scan.problem !== undefined || (!isReport && beside === undefined)) return undefined;
    return () => this.add(said, beside ?? this.beside);
  }

  private add(said: Said, beside: readonly Usage[]): void {
    this.known = merge(this.known, said);
    this.beside = beside;
    this.usage = withParts(toUsage(this.known), beside);
  }
}

/**
 * Counts are cumulative, so the last one wins. An absent or null field keeps its earlier value. So does an input count
 * of 0, which some servers send for counts that they do not repeat.
 */
function merge(known: Said, said: Said): Said {
  const merged: Said = {};
  for (const name of WORDS) merged[name] = said[name] ?? known[name];
  for (const name of COUNTS) {
    const isFilled = said[name] === 0 && name !== 'output_tokens';
    merged[name] = isFilled ? (known[name] ?? 0) : (said[name] ?? known[name]);
  }
  return merged;
}

/** Consumes the value of this member. */
function readMember(scan: JsonScan, said: Said, name: (typeof ITERATION_KEYS.names)[number]): void {
  switch (name) {
    case 'cache_creation':
    case 'server_tool_use':
      readFieldsIfObject(scan, INNER_KEYS, (inner) => {
        said[inner] = readTokens(scan);
      });
      break;
    case 'type':
    case 'model':
    case 'service_tier':
    case 'speed':
    case 'inference_geo':
      said[name] = scan.readString(MAX_WORD_BYTES);
      break;
    default:
      said[name] = readTokens(scan);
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
    const said: Said = {};
    readFieldsIfObject(scan, ITERATION_KEYS, (name) => readMember(scan, said, name));
    if (BILLED_BESIDE.has(said.type)) beside.push(toUsage(said));
  }
  return beside;
}

/** Fast mode is priced as a tier. `us` is the only region that can be requested; anything else is global. */
function toUsage(said: Said): Usage {
  const { speed, inference_geo: region } = said;
  return {
    inputTokens: said.input_tokens ?? 0,
    cacheReadTokens: said.cache_read_input_tokens ?? 0,
    cacheWriteTokens: said.cache_creation_input_tokens ?? 0,
    outputTokens: said.output_tokens ?? 0,
    hourCacheWriteTokens: said.ephemeral_1h_input_tokens,
    webSearches: said.web_search_requests,
    model: said.model,
    tier: speed === 'fast' ? speed : said.service_tier,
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
