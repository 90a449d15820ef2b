// Adds pricing details to a response's usage. The details come from other fields of the response and from its headers.

import type { Usage } from '../../core/call/usage.ts';
import { detached, type Fields } from '../transport/http1/fields.ts';
import { BEDROCK_TIER_HEADERS, toTier } from './tier.ts';

/**
 * The response's id, the model and tier that served it, and its searches. Each is undefined if the response does not
 * report it.
 */
export type Served = Pick<Usage, 'id' | 'model' | 'tier' | 'webSearches' | 'fileSearches'>;

/**
 * Adds these fields to the usage, and normalizes the tier. A model, tier or web search count in the usage itself takes
 * precedence.
 */
export function servedUsage(usage: Usage | undefined, served: Served): Usage | undefined {
  const { id, model, tier, webSearches = 0, fileSearches = 0 } = served;
  const whole = usage && { ...usage, id, model: usage.model ?? model, tier: toTier(usage.tier ?? tier) };
  if (whole === undefined || (webSearches <= 0 && fileSearches === 0)) return whole;
  return { ...whole, webSearches: whole.webSearches ?? Math.max(0, webSearches), fileSearches };
}

/**
 * The model and tier reported in response headers. They override the values in the usage, so `tier: undefined` means
 * the standard tier.
 */
export type ServedByHeaders = Pick<Usage, 'model' | 'tier'>;

/** Azure names the model only in this header. The response body just repeats the deployment name. */
const MODEL = 'x-ms-served-model';
const GEMINI_TIER = 'x-gemini-service-tier';
const HEADERS = [MODEL, GEMINI_TIER, ...BEDROCK_TIER_HEADERS];
const LENGTHS: ReadonlySet<number> = new Set(HEADERS.map((name) => name.length));

const MODEL_NAME = /^[\w.:@/+-]{1,256}$/;

/**
 * Reads the model and the tier from response headers. This applies to any upstream, because gateways forward these
 * headers. Returns undefined if the headers name neither. The result retains no part of `fields`.
 */
export function readServedHeaders(fields: Fields): ServedByHeaders | undefined {
  let served: ServedByHeaders | undefined;
  for (let at = 0; at < fields.length; at += 2) {
    const written = fields[at] ?? '';
    const name = LENGTHS.has(written.length) ? written.toLowerCase() : '';
    if (!HEADERS.includes(name)) continue;
    served = withHeader(served, name, detached(fields[at + 1] ?? ''));
  }
  return served;
}

function withHeader(
  served: ServedByHeaders | undefined,
  name: string,
  value: string,
): ServedByHeaders | undefined {
  if (name === MODEL) return MODEL_NAME.test(value) ? { ...served, model: value } : served;
  const tier = served?.tier ?? toTier(value);
  // Standard latency must not override a tier specified in the body.
  return tier === undefined && name.endsWith('-latency') ? served : { ...served, tier };
}
