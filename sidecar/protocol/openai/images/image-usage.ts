// Reads image generation usage, from the Images API and from the Responses image tool.

import type { Usage } from '../../../../core/call/usage.ts';
import { readFieldsIfObject } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { MAX_WORD_BYTES } from '../../read-response/response-shape.ts';
import { readTokenUsage } from '../token-usage.ts';

/** Like `readTokenUsage`. If the report has no details of its output, all output counts as image tokens. */
export function readImageUsage(scan: JsonScan): Usage | undefined {
  const usage = readTokenUsage(scan);
  if (usage === undefined || usage.media?.image?.outputTokens) return usage;
  const image = {
    inputTokens: 0,
    cacheReadTokens: 0,
    ...usage.media?.image,
    outputTokens: usage.outputTokens,
  };
  return { ...usage, media: { image } };
}

/** Consumes `svg_usage`: the tokens of the second model, which writes an SVG and is billed too. */
export function readSvgUsage(scan: JsonScan): Usage | undefined {
  const start = scan.pos;
  const usage = readTokenUsage(scan);
  return usage && { ...usage, model: modelIn(scan.again(start, scan.pos)) };
}

/** The field that names the SVG model, in both the request and the usage report. */
export const MODEL = new JsonKeyTable(['model']);

function modelIn(scan: JsonScan): string | undefined {
  let model: string | undefined;
  readFieldsIfObject(scan, MODEL, () => {
    model = scan.readString(MAX_WORD_BYTES);
  });
  return model;
}
