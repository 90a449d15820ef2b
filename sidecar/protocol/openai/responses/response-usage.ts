// Reads the usage of the responses API, from a plain answer or from the stream events that contain the whole response.

import type { Usage } from '../../../../core/call/usage.ts';
import { readFieldsIfObject } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { KeySearch } from '../../json/key-search.ts';
import { type SearchCount, shapeOf } from '../../read-answer/answer-shape.ts';
import type { StreamShape } from '../../read-answer/stream-reader.ts';
import { readTokens } from '../../token-count.ts';
import { laterUsage, type ReportPart, type UsageCollector } from '../../usage-collector.ts';
import { readImageUsage } from '../images/image-usage.ts';
import { readTokenUsage } from '../token-usage.ts';

const TOOLS = new JsonKeyTable(['web_search', 'image_gen']);
const SEARCHES = new JsonKeyTable(['num_requests']);

/** The last reported tokens, and the web searches and images that are billed in addition. */
export class ResponseUsage implements UsageCollector {
  private tokens: Usage | undefined = undefined;
  private webSearches: number | undefined = undefined;
  private imageTool: Usage | undefined = undefined;

  get usage(): Usage | undefined {
    return this.tokens && { ...this.tokens, webSearches: this.webSearches, imageTool: this.imageTool };
  }

  read(scan: JsonScan, part: ReportPart): (() => void) | undefined {
    return part === 'usage' ? this.readTokens(scan) : this.readTools(scan);
  }

  private readTokens(scan: JsonScan): (() => void) | undefined {
    const tokens = readTokenUsage(scan);
    if (tokens === undefined) return undefined;
    return () => {
      this.tokens = laterUsage(this.tokens, tokens);
    };
  }

  private readTools(scan: JsonScan): (() => void) | undefined {
    let webSearches: number | undefined;
    let images: Usage | undefined;
    readFieldsIfObject(scan, TOOLS, (tool) => {
      if (tool === 'image_gen') images = readImageUsage(scan);
      else
        readFieldsIfObject(scan, SEARCHES, () => {
          webSearches = readTokens(scan);
        });
    });
    if (scan.problem !== undefined) return undefined;
    return () => {
      this.webSearches = webSearches ?? this.webSearches;
      if (images?.outputTokens) this.imageTool = images;
    };
  }
}

const STATE = {
  id: 'id',
  status: 'status',
  model: 'model',
  service_tier: 'tier',
  usage: 'usage',
  tool_usage: 'tools',
  error: 'error',
} as const;

/**
 * `tool_usage` does not include file searches, and may be absent. Then each web search call is billed, except those
 * that only read a page.
 */
const countItem: SearchCount = (type, searches) => {
  if (type === 'web_search_call') searches.webSearches += 1;
  else if (type === 'file_search_call') searches.fileSearches += 1;
};
const countAction: SearchCount = (type, searches) => {
  if (type === 'open_page' || type === 'find_in_page') searches.webSearches -= 1;
};
const ITEM = { type: countItem, action: shapeOf({ type: countAction }) };

/** A plain answer. */
export const RESPONSE_ANSWER = shapeOf({
  ...STATE,
  output: shapeOf({ ...ITEM, action: { ...ITEM.action, isText: true } }, 'text'),
});

const EVENT = { type: 'type', response: shapeOf({ ...STATE, output: shapeOf(ITEM) }) } as const;

/**
 * A stream. Its first and its last events repeat the whole response: its instructions, its tools, and all of its output.
 * Usage comes with `response.completed`, `response.incomplete` or `response.failed`.
 */
export const RESPONSE_STREAM: StreamShape = {
  event: shapeOf(EVENT),
  longEvent: shapeOf({ ...EVENT, delta: 'text' }),
  report: new KeySearch('response'),
  repeatsText: true,
};
