// Reads the usage that the Gemini API reports in every response and every chunk of a stream.

import type { Usage } from '../../../core/call/usage.ts';
import { hashString } from '../../../core/common/hash-string.ts';
import { NO_TOKENS } from '../../../core/prices/quote.ts';
import { readFieldsIfObject } from '../json/json-fields.ts';
import { JsonKeyTable } from '../json/json-keys.ts';
import type { JsonScan } from '../json/json-scan.ts';
import { MAX_USAGE_BYTES, MAX_WORD_BYTES } from '../read-response/response-shape.ts';
import { toTier } from '../tier.ts';
import { readTokens } from '../token-count.ts';
import { laterUsage, type UsageCollector } from '../usage-collector.ts';
import { type ProviderToolUsage, withToolUsage } from './grounding.ts';
import { type ModalityCounts, readModalities, withModalities } from './media-tokens.ts';

const OPEN_ARRAY = 0x5b;

const COUNTS = [
  'promptTokenCount',
  'cachedContentTokenCount',
  'toolUsePromptTokenCount',
  'candidatesTokenCount',
  'thoughtsTokenCount',
  'totalTokenCount',
] as const;
/** The lists that break a count down by modality. */
const LISTS = {
  promptTokensDetails: 'inputTokens',
  // The spelling used in Gemini embedding responses.
  promptTokenDetails: 'inputTokens',
  cacheTokensDetails: 'cacheReadTokens',
  candidatesTokensDetails: 'outputTokens',
} as const;
const isList = (name: string): name is keyof typeof LISTS => name in LISTS;
const KEYS = new JsonKeyTable([
  ...COUNTS,
  ...Object.keys(LISTS).filter(isList),
  'toolUsePromptTokensDetails',
  'serviceTier',
  'trafficType',
]);

/** Maximum number of queries tracked. It far exceeds any real call, and bounds the memory used for a faulty stream. */
const MAX_QUERIES = 10_000;

/** If a response has one of these fields, the call ran a tool whose input is billed. */
const BILLED_TOOLS = ['urlMetadata', 'retrievedContext', 'codeExecutionResult'];

type Counts = { [Name in (typeof COUNTS)[number]]?: number | undefined };

/**
 * Collects the usage from the last report, since reports are cumulative. Each candidate reports its tool usage
 * separately.
 */
export class TokenUsage implements UsageCollector {
  private tokens: Usage | undefined = undefined;
  private toolInput: ProviderToolUsage['input'] = NO_TOKENS;
  /** The response's details, by key. Queries are stored as a set of hashes, because duplicates are billed once. */
  private details: Map<string, Set<number>> | undefined = undefined;
  private readonly mostSearches: number;

  constructor(model: string) {
    // Up to Gemini 2.5, a prompt that searches is billed once, however many searches it makes.
    this.mostSearches = /^gemini-[12]\b/.test(model) ? 1 : Number.POSITIVE_INFINITY;
  }

  get usage(): Usage | undefined {
    return this.tokens && withToolUsage(this.tokens, this.toolUsage());
  }

  read(scan: JsonScan): (() => void) | undefined {
    const counts: Counts = {};
    const media: ModalityCounts = {};
    const toolMedia: ModalityCounts = {};
    let tier: string | undefined;
    readFieldsIfObject(scan, KEYS, (name) => {
      if (name === 'serviceTier' || name === 'trafficType')
        tier = toTier(scan.readString(MAX_WORD_BYTES)) ?? tier;
      else if (name === 'toolUsePromptTokensDetails') readModalities(scan, toolMedia, 'inputTokens');
      else if (isList(name)) readModalities(scan, media, LISTS[name]);
      else counts[name] = readTokens(scan);
    });
    const isEmpty = COUNTS.every((name) => counts[name] === undefined);
    if (scan.problem !== undefined || isEmpty) return undefined;
    return () => {
      const inputTokens = counts.toolUsePromptTokenCount;
      if (inputTokens) this.toolInput = withModalities({ ...NO_TOKENS, inputTokens }, toolMedia);
      const usage = withModalities(toUsage(counts), media);
      this.tokens = { ...laterUsage(this.tokens, usage), tier: tier ?? this.tokens?.tier };
    };
  }

  readDetail(scan: JsonScan, key: string): () => void {
    return this.toDetail(key, readQueries(scan));
  }

  skipDetail(key: string): () => void {
    return this.toDetail(key, []);
  }

  private toDetail(key: string, queries: readonly number[]): () => void {
    return () => {
      this.details ??= new Map();
      const known = this.details.get(key) ?? new Set();
      for (const query of queries) if (known.size < MAX_QUERIES) known.add(query);
      this.details.set(key, known);
    };
  }

  /**
   * Maps queries are either mixed into `webSearchQueries` or omitted. Only the returned sources distinguish them from
   * searches.
   */
  private toolUsage(): ProviderToolUsage {
    const has = (key: string): boolean => this.details?.has(key) === true;
    const count = (key: string): number => this.details?.get(key)?.size ?? 0;
    const toMaps = has('maps') && !has('web') ? count('webSearchQueries') : 0;
    const toSearch = count('webSearchQueries') - toMaps + count('imageSearchQueries');
    return {
      input: this.toolInput,
      webSearches: Math.min(toSearch, this.mostSearches),
      mapsSearches: has('maps') ? Math.min(Math.max(1, toMaps), this.mostSearches) : 0,
      hasBilledInput: BILLED_TOOLS.some(has),
    };
  }
}

/**
 * Consumes any value. If it is a list, returns the hashes of its strings. Empty strings are skipped, because empty
 * queries are not billed.
 */
function readQueries(scan: JsonScan): readonly number[] {
  if (scan.peek() !== OPEN_ARRAY) {
    scan.skip();
    return [];
  }
  const hashes: number[] = [];
  scan.enterArray();
  while (scan.nextItem()) {
    const query = scan.readString(MAX_USAGE_BYTES);
    if (query) hashes.push(hashString(query));
  }
  return hashes;
}

/**
 * The prompt count includes cache reads. Thoughts and provider tool input have separate counts, and the tool input is
 * excluded here. The API omits counts of 0. If the output counts are missing, they are derived from the total.
 */
function toUsage(counts: Counts): Usage {
  const prompt = counts.promptTokenCount ?? 0;
  const input = prompt + (counts.toolUsePromptTokenCount ?? 0);
  const cacheReadTokens = Math.min(counts.cachedContentTokenCount ?? 0, prompt);
  const output = (counts.candidatesTokenCount ?? 0) + (counts.thoughtsTokenCount ?? 0);
  const total = counts.promptTokenCount === undefined ? 0 : (counts.totalTokenCount ?? 0);
  return {
    inputTokens: prompt - cacheReadTokens,
    cacheReadTokens,
    cacheWriteTokens: 0,
    outputTokens: Math.max(output, total - input),
  };
}
