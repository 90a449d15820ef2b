// Recognizes the chunks that a stream has only because usage was requested. Servers add fields of their own to them,
// such as llama-server's `timings`. Clients that did not ask fail on such a chunk, because they read `choices[0]`.

import { JsonKeyTable } from '../../json/json-keys.ts';
import { JsonScan } from '../../json/json-scan.ts';

const OPEN_ARRAY = 0x5b;
const OPEN_OBJECT = 0x7b;
const LOWER_N = 0x6e;

/** After the first two come the fields with a part of the answer, which a server sends whether asked for usage or not. */
const FIELDS = new JsonKeyTable([
  'choices',
  'usage',
  'error',
  'moderation',
  // Azure's content filter.
  'prompt_filter_results',
  'prompt_annotations',
  // The sources of a search.
  'citations',
  'search_results',
  'web_search',
]);

/** A bit for each field, by its index. */
const NEEDED = (1 << FIELDS.names.indexOf('choices')) | (1 << FIELDS.names.indexOf('usage'));

/**
 * True if `choices` is empty, `usage` is an object, and the chunk has no error, result of a filter or sources. False if
 * one of these fields occurs twice. The chunk's JSON is `bytes[start, end)`.
 */
export function isUsageChunk(bytes: Buffer, start: number, end: number): boolean {
  const scan = new JsonScan(bytes, start, end);
  let seen = 0;
  scan.enterObject();
  while (scan.nextKey()) {
    const index = scan.keyIn(FIELDS);
    if (index >= 0) {
      if ((seen & (1 << index)) !== 0 || !isAtUsualValue(scan, FIELDS.names[index])) return false;
      seen |= 1 << index;
    }
    scan.skip();
  }
  return scan.atEnd() && (seen & NEEDED) === NEEDED;
}

/** Whether a usage chunk may have the next value in this field. */
function isAtUsualValue(scan: JsonScan, field: (typeof FIELDS.names)[number] | undefined): boolean {
  const first = scan.peek();
  if (field === 'usage') return first === OPEN_OBJECT;
  return (first === OPEN_ARRAY && scan.isEmpty()) || (first === LOWER_N && field !== 'choices');
}
