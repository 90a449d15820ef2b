// Reads the usage from the responses of POST /interactions.

import { totalInputTokens } from '../../../../core/call/counted-tokens.ts';
import type { Usage } from '../../../../core/call/usage.ts';
import { readFieldsIfObject } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { KeySearch } from '../../json/key-search.ts';
import type { ResponseHeadInfo, ResponseOptions, UsageReader } from '../../protocol.ts';
import { createEitherReader } from '../../read-response/either-reader.ts';
import { JsonResponseReader } from '../../read-response/json-response-reader.ts';
import { MAX_WORD_BYTES, shapeOf } from '../../read-response/response-shape.ts';
import { StreamReader, type StreamShape } from '../../read-response/stream-reader.ts';
import { readTokens } from '../../token-count.ts';
import { laterUsage, type UsageCollector } from '../../usage-collector.ts';
import { withToolUsage } from '../grounding.ts';
import { type ModalityCounts, readModalities, withModalities } from '../media-tokens.ts';

const OPEN_ARRAY = 0x5b;

const STATE = { id: 'id', status: 'status', model: 'model', service_tier: 'tier', usage: 'usage' } as const;
/** Besides text, steps contain media and opaque signatures, which do not count as text. */
const CONTENT = shapeOf({ text: 'text' });
const RESPONSE_SHAPE = shapeOf({
  ...STATE,
  steps: shapeOf({ type: 'detail', content: CONTENT, arguments: 'text' }),
  error: 'error',
});
const EVENT = {
  interaction: shapeOf(STATE),
  step: shapeOf({ type: 'detail' }),
  usage: 'usage',
  error: 'error',
} as const;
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
  cached_tokens_by_modality: 'cacheReadTokens',
  output_tokens_by_modality: 'outputTokens',
} as const;
const KEYS = new JsonKeyTable([
  ...TOTALS,
  ...(Object.keys(LISTS) as (keyof typeof LISTS)[]),
  'tool_use_tokens_by_modality',
  'grounding_tool_count',
]);
const GROUNDING_KEYS = new JsonKeyTable(['type', 'count']);

/** Matches the result steps of provider tools that are billed for their input. */
const BILLED_STEP = /^(?!google_search_|google_maps_|function_)\w+_result$/;

/** One usage object. `grounding` has the number of queries for each tool. */
type Report = { readonly own: Usage; readonly tools: Usage; readonly grounding: ReadonlyMap<string, number> };

/** Creates a usage reader for one response, streamed or not. */
export function createUsageReader(requested: ResponseOptions, head: ResponseHeadInfo): UsageReader {
  const report = new InteractionUsage();
  return createEitherReader(requested, head, (isStream) =>
    isStream ? new StreamReader(STREAM, report) : new JsonResponseReader(RESPONSE_SHAPE, report),
  );
}

/** Collects interaction usage. The last report wins. */
class InteractionUsage implements UsageCollector {
  #report: Report | undefined;
  #hasBilledStep = false;

  get usage(): Usage | undefined {
    if (this.#report === undefined) return undefined;
    const { own, tools, grounding } = this.#report;
    return withToolUsage(own, {
      input: tools,
      webSearches: grounding.get('google_search') ?? 0,
      mapsSearches: grounding.get('google_maps') ?? 0,
      hasBilledInput: this.#hasBilledStep || (grounding.get('retrieval') ?? 0) > 0,
    });
  }

  read(scan: JsonScan): (() => void) | undefined {
    const report = readReport(scan);
    if (report === undefined) return undefined;
    return () => {
      const known = this.#report;
      const isFilled = known !== undefined && totalInputTokens(report.own) === 0;
      this.#report = { ...(isFilled ? known : report), own: laterUsage(known?.own, report.own) };
    };
  }

  /** Reads the `type` of a step. */
  readDetail(scan: JsonScan): () => void {
    const isBilled = BILLED_STEP.test(scan.readString(MAX_WORD_BYTES) ?? '');
    return () => {
      this.#hasBilledStep ||= isBilled;
    };
  }
}

/** The input count includes cache reads. Provider tool input and thoughts are counted separately. */
function readReport(scan: JsonScan): Report | undefined {
  const totals = new Map<string, number>();
  const grounding = new Map<string, number>();
  const media: ModalityCounts = {};
  const toolMedia: ModalityCounts = {};
  readFieldsIfObject(scan, KEYS, (name) => {
    if (name === 'grounding_tool_count') readGrounding(scan, grounding);
    else if (name === 'tool_use_tokens_by_modality') readModalities(scan, toolMedia, 'inputTokens');
    else if (name in LISTS) readModalities(scan, media, LISTS[name as keyof typeof LISTS]);
    else totals.set(name, readTokens(scan) ?? 0);
  });
  if (totals.size === 0 || scan.problem !== undefined) return undefined;
  const [input = 0, cached = 0, tools = 0, output = 0, thoughts = 0] = TOTALS.map((name) => totals.get(name));
  const cacheReadTokens = Math.min(cached, input);
  const inputTokens = input - cacheReadTokens;
  const own = { inputTokens, cacheReadTokens, cacheWriteTokens: 0, outputTokens: output + thoughts };
  const ofTools = { inputTokens: tools, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: 0 };
  return { own: withModalities(own, media), tools: withModalities(ofTools, toolMedia), grounding };
}

/** Consumes a list of `{type, count}`, and adds it to `counts`. */
function readGrounding(scan: JsonScan, counts: Map<string, number>): void {
  if (scan.peek() !== OPEN_ARRAY) {
    scan.skip();
    return;
  }
  scan.enterArray();
  while (scan.nextItem()) {
    let [type, count] = ['', 0];
    readFieldsIfObject(scan, GROUNDING_KEYS, (name) => {
      if (name === 'type') type = scan.readString(MAX_WORD_BYTES) ?? '';
      else count = readTokens(scan) ?? 0;
    });
    counts.set(type, (counts.get(type) ?? 0) + count);
  }
}
