// Reads the usage from the responses of invoke and invoke-with-response-stream. Bedrock counts tokens for every family
// of models: in the headers of a non-streaming response, and in the last chunk of a stream. Anthropic's own `usage` has
// more detail (the lifetime of cache writes, compaction), so it is preferred.

import type { Usage } from '../../../../core/call/usage.ts';
import { type Fields, fieldValue, NO_FIELDS } from '../../../transport/http1/fields.ts';
import { MessageUsage } from '../../anthropic/messages/message-usage.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { KeySearch } from '../../json/key-search.ts';
import type { ResponseHeadInfo, ResponseOptions, UsageReader } from '../../protocol.ts';
import { readerFor } from '../../read-response/encoded-reader.ts';
import { JsonResponseReader } from '../../read-response/json-response-reader.ts';
import { shapeOf } from '../../read-response/response-shape.ts';
import type { ReportPart, UsageCollector } from '../../usage-collector.ts';
import { CHUNK, createChunkDecoder, decodeChunk } from '../event-stream/chunk.ts';
import { FrameReader, type PayloadReader } from '../event-stream/frame-reader.ts';
import { JsonPayloads } from '../event-stream/json-payloads.ts';
import { isInFrames } from '../event-stream/response-form.ts';
import { BedrockUsage, toUsage } from '../token-usage.ts';

const METRICS = 'amazon-bedrock-invocationMetrics';
const REPORTS = [new KeySearch('usage'), new KeySearch(METRICS)];

/** The text fields of model families without `delta`: Meta, Titan, Cohere and Mistral. */
const TEXTS = { generation: 'text', outputText: 'text', text: 'text', outputs: 'text' } as const;

const MESSAGE = { usage: 'usage', model: 'model' } as const;
const EVENT_FIELDS = {
  ...TEXTS,
  ...MESSAGE,
  type: 'type',
  message: shapeOf(MESSAGE),
  delta: shapeOf({ stop_details: 'detail' }),
  [METRICS]: 'tools',
} as const;

const RESPONSE_SHAPE = shapeOf({
  ...TEXTS,
  ...MESSAGE,
  content: 'text',
  stop_details: 'detail',
  output: 'text',
  choices: 'text',
  results: 'text',
  embedding: 'result',
  embeddings: 'result',
});
const EVENT = shapeOf(EVENT_FIELDS);
const LONG_EVENT = shapeOf({ ...EVENT_FIELDS, delta: 'text', contentBlockDelta: 'text', choices: 'text' });

/** Creates a usage reader for one response, streamed or not. */
export function createUsageReader(requested: ResponseOptions, head: ResponseHeadInfo): UsageReader {
  const report = new InvokeUsage(head.fields ?? NO_FIELDS);
  return readerFor(
    head,
    isInFrames(requested, head)
      ? new FrameReader(new Chunks(report))
      : new JsonResponseReader(RESPONSE_SHAPE, report),
  );
}

class InvokeUsage implements UsageCollector {
  readonly metrics = new BedrockUsage();
  readonly #message = new MessageUsage();

  constructor(fields: Fields) {
    const count = (name: string): number | undefined => {
      const value = fieldValue(fields, `x-amzn-bedrock-${name}-token-count`) ?? '';
      return /^\d{1,15}$/.test(value) ? Number(value) : undefined;
    };
    this.metrics.usage = toUsage({
      inputTokens: count('input'),
      outputTokens: count('output'),
      cacheReadTokens: count('cache-read-input'),
      cacheWriteTokens: count('cache-write-input'),
    });
  }

  get usage(): Usage | undefined {
    const counted = this.metrics.usage;
    const usage = this.#message.usage ?? counted;
    if (usage === undefined) return undefined;
    // A guardrail may end a stream before the model's last report.
    const outputTokens = Math.max(usage.outputTokens, counted?.outputTokens ?? 0);
    return { ...usage, outputTokens };
  }

  read(scan: JsonScan, part: ReportPart): (() => void) | undefined {
    return (part === 'usage' ? this.#message : this.metrics).read(scan);
  }

  readDetail(scan: JsonScan, key: string): (() => void) | undefined {
    return this.#message.readDetail(scan, key);
  }
}

class Chunks implements PayloadReader {
  readonly #report: InvokeUsage;
  readonly #json: JsonPayloads;

  constructor(report: InvokeUsage) {
    this.#report = report;
    this.#json = new JsonPayloads(report);
  }

  get outputBytes(): number {
    return this.#json.outputBytes;
  }

  get leastTokens(): number {
    return this.#json.leastTokens;
  }

  get isWhole(): boolean {
    return this.#report.metrics.usage !== undefined || this.#json.lastType === 'message_stop';
  }

  usage(): Usage | undefined {
    return this.#json.usage();
  }

  read(type: string, bytes: Buffer, start: number, end: number): void {
    if (type !== CHUNK) return;
    const event = decodeChunk(bytes, start, end);
    const hasDelta = this.#json.addDelta(event, 0, event.length);
    if (!hasDelta || REPORTS.some((key) => key.find(event, 0, event.length) >= 0))
      this.#json.parse(EVENT, event, 0, event.length);
  }

  readLong(): (piece: Buffer) => void {
    return createChunkDecoder(this.#json.parseLong(LONG_EVENT));
  }
}
