// The `Endpoint` for converse and converse-stream.

import type { Usage } from '../../../../core/call/usage.ts';
import { readFieldsIfObject } from '../../json/json-fields.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import type { Endpoint, ResponseHeadInfo, ResponseOptions, UsageReader } from '../../protocol.ts';
import { jsonParsers } from '../../read-request/request-reader.ts';
import { readerFor } from '../../read-response/encoded-reader.ts';
import { JsonResponseReader } from '../../read-response/json-response-reader.ts';
import { MAX_WORD_BYTES, shapeOf } from '../../read-response/response-shape.ts';
import type { UsageCollector } from '../../usage-collector.ts';
import { FrameReader, type PayloadReader } from '../event-stream/frame-reader.ts';
import { inFrames } from '../event-stream/framing.ts';
import { JsonPayloads } from '../event-stream/json-payloads.ts';
import { isInFrames } from '../event-stream/response-form.ts';
import { parseInSteps } from '../request.ts';
import { TIER_KEYS, type TierFields, tierOf } from '../tier.ts';
import { BedrockUsage } from '../token-usage.ts';
import { tools } from './tools/dialect.ts';
import { turns } from './turns.ts';

const TOOLS = inFrames(tools, 'typed');

/** Returns the streaming or non-streaming endpoint for a model. */
export function converse(model: string, stream: boolean): Endpoint {
  const called = { model, stream, form: 'converse' } as const;
  return { ...jsonParsers((scan) => parseInSteps(scan, called)), createUsageReader, tools: TOOLS, turns };
}

/**
 * This shape covers three cases: a non-streaming response, the `metadata` event, and a delta that is too long to
 * buffer.
 */
const RESPONSE_SHAPE = shapeOf({
  output: 'text',
  delta: shapeOf({ text: 'text', toolUse: 'text', reasoningContent: shapeOf({ text: 'text' }) }),
  usage: 'usage',
  serviceTier: 'detail',
  performanceConfig: 'detail',
  trace: shapeOf({ promptRouter: shapeOf({ invokedModelId: 'model' }) }),
});

function createUsageReader(requested: ResponseOptions, head: ResponseHeadInfo): UsageReader {
  return readerFor(
    head,
    isInFrames(requested, head)
      ? new FrameReader(new ConverseEvents())
      : new JsonResponseReader(RESPONSE_SHAPE, new ConverseUsage()),
  );
}

class ConverseUsage implements UsageCollector {
  readonly #tokens = new BedrockUsage();
  readonly #tier: TierFields = {};

  get usage(): Usage | undefined {
    const { usage } = this.#tokens;
    return usage && { ...usage, tier: tierOf(this.#tier) };
  }

  read(scan: JsonScan): (() => void) | undefined {
    return this.#tokens.read(scan);
  }

  readDetail(scan: JsonScan): () => void {
    const fields: TierFields = {};
    readFieldsIfObject(scan, TIER_KEYS, (name) => {
      fields[name] = scan.readString(MAX_WORD_BYTES);
    });
    return () => Object.assign(this.#tier, fields);
  }
}

/** Only the last event, `metadata`, has usage. */
class ConverseEvents implements PayloadReader {
  readonly #json = new JsonPayloads(new ConverseUsage());

  get outputBytes(): number {
    return this.#json.outputBytes;
  }

  get leastTokens(): number {
    return this.#json.leastTokens;
  }

  get isWhole(): boolean {
    return this.usage() !== undefined;
  }

  usage(): Usage | undefined {
    return this.#json.usage();
  }

  read(type: string, bytes: Buffer, start: number, end: number): void {
    if (type === 'contentBlockDelta') this.#json.addDelta(bytes, start, end);
    else if (type === 'metadata') this.#json.parse(RESPONSE_SHAPE, bytes, start, end);
  }

  readLong(): (piece: Buffer) => void {
    return this.#json.parseLong(RESPONSE_SHAPE);
  }
}
