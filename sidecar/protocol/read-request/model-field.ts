// Replaces the model in a request's body or path.

import { applySplices, type Splice } from '../json/body-splice.ts';
import { readFields } from '../json/json-fields.ts';
import { JsonKeyTable } from '../json/json-keys.ts';
import { scanAgain } from '../json/json-outline.ts';

const MODEL = new JsonKeyTable(['model']);

/** Replaces the top-level `model` of an already parsed body. All other bytes are preserved. */
export function bodyWithModel(body: Buffer, model: string): Buffer {
  const scan = scanAgain(body);
  const splices: Splice[] = [];
  readFields(scan, MODEL, () => {
    scan.peek();
    const at = scan.pos;
    scan.skip();
    splices.push({ at, removedBytes: scan.pos - at, inserted: JSON.stringify(model) });
  });
  return applySplices(body, splices);
}

/**
 * Replaces the model in a Gemini or Bedrock path, with or without a query. Returns undefined if the path does not name
 * `from`.
 */
export function pathWithModel(path: string, from: string, to: string): string | undefined {
  // Bedrock always has the model at this position, but it can be written in several forms.
  if (path.startsWith('/model/'))
    return path.replace(/^\/model\/[^?]+(?=\/)/, `/model/${encodeURIComponent(to)}`);
  const named = `/models/${from}:`;
  const at = path.indexOf(named);
  if (at < 0 || path.lastIndexOf('?', at) >= 0) return undefined;
  return `${path.slice(0, at)}/models/${to}:${path.slice(at + named.length)}`;
}
