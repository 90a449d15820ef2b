// Where a request names its model, and how to make it name another one.

import { applySplices, type Splice } from '../json/body-splice.ts';
import { readFields } from '../json/json-fields.ts';
import { KeyTable } from '../json/json-keys.ts';
import { scanAgain } from '../json/json-outline.ts';

const MODEL = new KeyTable(['model']);

/** A body that was parsed, with this value in its own field `model`. All other bytes are the same. */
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

/** A path, with or without its query, that names the model `to`; undefined where it does not name `from`, as those of Gemini do. */
export function pathWithModel(path: string, from: string, to: string): string | undefined {
  const named = `/models/${from}:`;
  const at = path.indexOf(named);
  if (at < 0 || path.lastIndexOf('?', at) >= 0) return undefined;
  return `${path.slice(0, at)}/models/${to}:${path.slice(at + named.length)}`;
}
