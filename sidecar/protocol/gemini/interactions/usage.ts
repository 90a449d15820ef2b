// Reads the usage from the answers of POST /interactions.

import type { Usage } from '../../../../core/call/usage.ts';
import { readFieldsIfObject } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { KeySearch } from '../../json/key-search.ts';
import { LastUsage } from '../../openai/token-usage.ts';
import type { AnswerHead, Asked, UsageReader } from '../../protocol.ts';
import { AnswerReader } from '../../read-answer/answer-reader.ts';
import { MAX_WORD_BYTES, shapeOf } from '../../read-answer/answer-shape.ts';
import { createEitherReader } from '../../read-answer/either-reader.ts';
import { StreamReader, type StreamShape } from '../../read-answer/stream-reader.ts';
import { readTokens } from '../../token-count.ts';
import { type ModalityCounts, readModalities, withModalities } from '../media-tokens.ts';

const OPEN_ARRAY = 0x5b;

const STATE = { id: 'id', status: 'status', model: 'model', service_tier: 'tier', usage: 'usage' } as const;
/** Besides text, steps contain media and opaque signatures, which do not count as text. */
const CONTENT = shapeOf({ text: 'text' });
const ANSWER = shapeOf({ ...STATE, steps: shapeOf({ content: CONTENT, arguments: 'text' }), error: 'error' });
const EVENT = { interaction: shapeOf(STATE), usage: 'usage', error: 'error' } as const;
const STREAM: StreamShape = {
  event: shapeOf(EVENT),
  longEvent: shapeOf({ ...EVENT, delta: CONTENT }),
  report: new KeySearch('usage'),
  repeatsText: false,
};

const TOTALS = [
  'total_input_tokens',
  'total_cached_tokens',
  'total_tool_use_tokens',
  'total_output_tokens',
  'total_thought_tokens',
] as const;
const LISTS = {
  input_tokens_by_modality: 'inputTokens',
  tool_use_tokens_by_modality: 'inputTokens',
  cached_tokens_by_modality: 'cacheReadTokens',
  output_tokens_by_modality: 'outputTokens',
} as const;
const KEYS = new JsonKeyTable([
  ...TOTALS,
  ...(Object.keys(LISTS) as (keyof typeof LISTS)[]),
  'grounding_tool_count',
]);
const GROUNDING_KEYS = new JsonKeyTable(['type', 'count']);

/** A reader for one answer, plain or streamed. */
export function createUsageReader(asked: Asked, head: AnswerHead): UsageReader {
  const report = new LastUsage(readUsage);
  return createEitherReader(asked, head, (isStream) =>
    isStream ? new StreamReader(STREAM, report) : new AnswerReader(ANSWER, report),
  );
}

/** The input includes cache reads. The input from the provider's tools, and thoughts, have counts of their own. */
function readUsage(scan: JsonScan): Usage | undefined {
  const totals = new Map<string, number>();
  const media: ModalityCounts = {};
  let webSearches: number | undefined;
  readFieldsIfObject(scan, KEYS, (name) => {
    if (name === 'grounding_tool_count') webSearches = readSearches(scan);
    else if (name in LISTS) readModalities(scan, media, LISTS[name as keyof typeof LISTS]);
    else totals.set(name, readTokens(scan) ?? 0);
  });
  if (totals.size === 0 || scan.problem !== undefined) return undefined;
  const [input = 0, cached = 0, tools = 0, output = 0, thoughts = 0] = TOTALS.map((name) => totals.get(name));
  const cacheReadTokens = Math.min(cached, input);
  const inputTokens = input - cacheReadTokens + tools;
  return withModalities(
    { inputTokens, cacheReadTokens, cacheWriteTokens: 0, outputTokens: output + thoughts, webSearches },
    media,
  );
}

function readSearches(scan: JsonScan): number | undefined {
  if (scan.peek() !== OPEN_ARRAY) {
    scan.skip();
    return undefined;
  }
  let searches = 0;
  scan.enterArray();
  while (scan.nextItem()) {
    let [type, count]: [string | undefined, number] = [undefined, 0];
    readFieldsIfObject(scan, GROUNDING_KEYS, (name) => {
      if (name === 'type') type = scan.readString(MAX_WORD_BYTES);
      else count = readTokens(scan) ?? 0;
    });
    if (type === 'google_search') searches += count;
  }
  return searches;
}
