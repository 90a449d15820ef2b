// Reads the token counts of Bedrock. Converse and the metrics of invoke have the same counts under different names. In
// both, the input does not include the tokens that were read from or written to the cache.

import type { Usage } from '../../../core/call/usage.ts';
import { readFieldsIfObject } from '../json/json-fields.ts';
import { JsonKeyTable } from '../json/json-keys.ts';
import type { JsonScan } from '../json/json-scan.ts';
import { readTokens } from '../token-count.ts';
import type { UsageCollector } from '../usage-collector.ts';

const OPEN_ARRAY = 0x5b;

const COUNTS = {
  inputTokens: 'inputTokens',
  outputTokens: 'outputTokens',
  cacheReadInputTokens: 'cacheReadTokens',
  cacheWriteInputTokens: 'cacheWriteTokens',
  inputTokenCount: 'inputTokens',
  outputTokenCount: 'outputTokens',
  cacheReadInputTokenCount: 'cacheReadTokens',
  cacheWriteInputTokenCount: 'cacheWriteTokens',
} as const;
type CountName = keyof typeof COUNTS;

const KEYS = new JsonKeyTable([...(Object.keys(COUNTS) as CountName[]), 'cacheDetails']);
const DETAIL_KEYS = new JsonKeyTable(['ttl', 'inputTokens']);

/** The counts that were reported. */
export type ReportedCounts = {
  [Name in (typeof COUNTS)[CountName] | 'hourCacheWriteTokens']?: number | undefined;
};

/** Converts the counts to usage. Returns undefined if neither input nor output was reported. */
export function toUsage(counts: ReportedCounts): Usage | undefined {
  if (counts.inputTokens === undefined && counts.outputTokens === undefined) return undefined;
  return {
    inputTokens: counts.inputTokens ?? 0,
    cacheReadTokens: counts.cacheReadTokens ?? 0,
    cacheWriteTokens: counts.cacheWriteTokens ?? 0,
    outputTokens: counts.outputTokens ?? 0,
    hourCacheWriteTokens: counts.hourCacheWriteTokens,
  };
}

/** Collects Bedrock usage. The last report wins. */
export class BedrockUsage implements UsageCollector {
  usage: Usage | undefined = undefined;

  read(scan: JsonScan): (() => void) | undefined {
    const counts: ReportedCounts = {};
    readFieldsIfObject(scan, KEYS, (name) => {
      if (name === 'cacheDetails') counts.hourCacheWriteTokens = readHourWrites(scan);
      else counts[COUNTS[name]] = readTokens(scan) ?? counts[COUNTS[name]];
    });
    const usage = toUsage(counts);
    if (usage === undefined || scan.problem !== undefined) return undefined;
    return () => {
      this.usage = usage;
    };
  }
}

/** Consumes the list that breaks cache writes down by lifetime. Returns the tokens cached for one hour. */
function readHourWrites(scan: JsonScan): number | undefined {
  if (scan.peek() !== OPEN_ARRAY) {
    scan.skip();
    return undefined;
  }
  let hourTokens: number | undefined;
  scan.enterArray();
  while (scan.nextItem()) {
    const detail: { ttl?: string | undefined; tokens?: number | undefined } = {};
    readFieldsIfObject(scan, DETAIL_KEYS, (name) => {
      if (name === 'ttl') detail.ttl = scan.readString('1h'.length);
      else detail.tokens = readTokens(scan);
    });
    if (detail.ttl === '1h') hourTokens = detail.tokens;
  }
  return hourTokens;
}
