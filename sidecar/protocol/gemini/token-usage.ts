// Reads the usage that the Gemini API reports in every answer and every chunk of a stream.

import type { Usage } from '../../../core/call/usage.ts';
import { readFieldsIfObject } from '../json/json-fields.ts';
import { JsonKeyTable } from '../json/json-keys.ts';
import type { JsonScan } from '../json/json-scan.ts';
import { MAX_WORD_BYTES } from '../read-answer/answer-shape.ts';
import { readTokens } from '../token-count.ts';
import { laterUsage, type ReportPart, type UsageCollector } from '../usage-collector.ts';
import { type ModalityCounts, readModalities, withModalities } from './media-tokens.ts';
import { toTier } from './tier.ts';

const OPEN_ARRAY = 0x5b;

const COUNTS = [
  'promptTokenCount',
  'cachedContentTokenCount',
  'toolUsePromptTokenCount',
  'candidatesTokenCount',
  'thoughtsTokenCount',
  'totalTokenCount',
] as const;
const KEYS = new JsonKeyTable([
  ...COUNTS,
  'serviceTier',
  'trafficType',
  'promptTokensDetails',
  'cacheTokensDetails',
  'candidatesTokensDetails',
]);
const GROUNDING_KEYS = new JsonKeyTable(['webSearchQueries']);

type Counts = { [Name in (typeof COUNTS)[number]]?: number | undefined };

/**
 * The usage in the last report; reports are cumulative. Web searches are reported separately, in each candidate.
 */
export class TokenUsage implements UsageCollector {
  private tokens: Usage | undefined = undefined;
  private webSearches: number | undefined = undefined;
  private readonly isBilledBySearch: boolean;

  constructor(model: string) {
    // Up to Gemini 2.5, a prompt that searches is billed once, however many searches it makes.
    this.isBilledBySearch = !/^gemini-[12]\b/.test(model);
  }

  get usage(): Usage | undefined {
    return this.tokens && { ...this.tokens, webSearches: this.webSearches };
  }

  read(scan: JsonScan, part: ReportPart): (() => void) | undefined {
    return part === 'usage' ? this.readTokens(scan) : this.readSearches(scan);
  }

  private readTokens(scan: JsonScan): (() => void) | undefined {
    const counts: Counts = {};
    const media: ModalityCounts = {};
    let tier: string | undefined;
    readFieldsIfObject(scan, KEYS, (name) => {
      if (name === 'serviceTier' || name === 'trafficType')
        tier = toTier(scan.readString(MAX_WORD_BYTES)) ?? tier;
      else if (name === 'promptTokensDetails') readModalities(scan, media, 'inputTokens');
      else if (name === 'cacheTokensDetails') readModalities(scan, media, 'cacheReadTokens');
      else if (name === 'candidatesTokensDetails') readModalities(scan, media, 'outputTokens');
      else counts[name] = readTokens(scan);
    });
    const isEmpty = COUNTS.every((name) => counts[name] === undefined);
    if (scan.problem !== undefined || isEmpty) return undefined;
    return () => {
      const usage = withModalities(toUsage(counts), media);
      this.tokens = { ...laterUsage(this.tokens, usage), tier: tier ?? this.tokens?.tier };
    };
  }

  private readSearches(scan: JsonScan): (() => void) | undefined {
    let searches = 0;
    readFieldsIfObject(scan, GROUNDING_KEYS, () => {
      if (scan.peek() !== OPEN_ARRAY) {
        scan.skip();
        return;
      }
      scan.enterArray();
      while (scan.nextItem() && scan.skip()) searches += 1;
    });
    if (scan.problem !== undefined || searches === 0) return undefined;
    return () => {
      this.webSearches = this.isBilledBySearch ? Math.max(searches, this.webSearches ?? 0) : 1;
    };
  }
}

/**
 * The prompt count includes cache reads. The input from provider tools and the thoughts have separate counts. The API
 * omits counts of 0. If the output counts are missing, they are derived from the total.
 */
function toUsage(counts: Counts): Usage {
  const prompt = counts.promptTokenCount ?? 0;
  const input = prompt + (counts.toolUsePromptTokenCount ?? 0);
  const cacheReadTokens = Math.min(counts.cachedContentTokenCount ?? 0, prompt);
  const output = (counts.candidatesTokenCount ?? 0) + (counts.thoughtsTokenCount ?? 0);
  const total = counts.promptTokenCount === undefined ? 0 : (counts.totalTokenCount ?? 0);
  return {
    inputTokens: input - cacheReadTokens,
    cacheReadTokens,
    cacheWriteTokens: 0,
    outputTokens: Math.max(output, total - input),
  };
}
