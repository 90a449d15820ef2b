// Reads the usage and the cost that the AI Gateway reports.

import { MICROS_PER_USD } from '../../../core/call/unit.ts';
import type { Usage } from '../../../core/call/usage.ts';
import { readFieldsIfObject } from '../json/json-fields.ts';
import { JsonKeyTable } from '../json/json-keys.ts';
import type { JsonScan } from '../json/json-scan.ts';
import { MAX_WORD_BYTES, shapeOf } from '../read-response/response-shape.ts';
import { readTokens } from '../token-count.ts';
import type { UsageCollector } from '../usage-collector.ts';

const OPEN_OBJECT = 0x7b;

/** `tokens` is the input of embeddings. `cachedInputTokens` is from version 2 of the protocol, whose counts are flat. */
const USAGE_KEYS = new JsonKeyTable(['inputTokens', 'outputTokens', 'cachedInputTokens', 'tokens']);
const COUNT_KEYS = new JsonKeyTable(['total', 'cacheRead', 'cacheWrite']);

type Counts = { [Key in (typeof COUNT_KEYS.names)[number]]?: number | undefined };

/**
 * The shape of `providerMetadata`. Both costs are dollar amounts, encoded as strings. If the user's own provider key
 * was used, `cost` is 0 and the model provider bills `marketCost`.
 */
export const METADATA = shapeOf({ gateway: shapeOf({ cost: 'detail', marketCost: 'detail' }) });

/** Collects the usage of one response. */
export class GatewayUsage implements UsageCollector {
  #tokens: Usage | undefined;
  #reportedMicros: number | undefined;

  get usage(): Usage | undefined {
    return this.#tokens && { ...this.#tokens, reportedMicros: this.#reportedMicros };
  }

  read(scan: JsonScan): (() => void) | undefined {
    const usage = readUsage(scan);
    return (
      usage &&
      (() => {
        this.#tokens = usage;
      })
    );
  }

  readDetail(scan: JsonScan): (() => void) | undefined {
    const text = scan.readString(MAX_WORD_BYTES) ?? '';
    // Rounding to thousandths first keeps floating-point error from adding a micro-dollar.
    const micros = Math.ceil(Math.round(Number(text) * MICROS_PER_USD * 1_000) / 1_000);
    if (text.trim() === '' || micros < 0 || !Number.isSafeInteger(micros)) return undefined;
    return () => {
      this.#reportedMicros = Math.max(this.#reportedMicros ?? 0, micros);
    };
  }
}

/** Consumes a usage object. Returns undefined if it counts neither input nor output. */
function readUsage(scan: JsonScan): Usage | undefined {
  const [input, output]: [Counts, Counts] = [{}, {}];
  readFieldsIfObject(scan, USAGE_KEYS, (field) => {
    const counts = field === 'outputTokens' ? output : input;
    if (field === 'cachedInputTokens') counts.cacheRead = readTokens(scan);
    else if (scan.peek() !== OPEN_OBJECT) counts.total = readTokens(scan);
    else
      readFieldsIfObject(scan, COUNT_KEYS, (key) => {
        counts[key] = readTokens(scan);
      });
  });
  if ((input.total ?? output.total) === undefined || scan.problem !== undefined) return undefined;
  const { total = 0, cacheRead = 0, cacheWrite = 0 } = input;
  return {
    inputTokens: Math.max(0, total - cacheRead - cacheWrite),
    cacheReadTokens: cacheRead,
    cacheWriteTokens: cacheWrite,
    outputTokens: output.total ?? 0,
  };
}
