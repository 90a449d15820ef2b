// The body of a request as one JSON object, read in one pass and without a copy.

import type { Steps } from '../../../runtime/slices.ts';
import { readFieldsInSteps } from '../json/json-fields.ts';
import type { KeyTable } from '../json/json-keys.ts';
import type { JsonScan } from '../json/json-scan.ts';
import type { ParsedRequest, RequestFacts } from '../protocol.ts';

/** Reads the fields of one request. */
export interface RequestReader<Field extends string> {
  /** Takes the value of a field: at once, or in the steps that it returns. */
  read(field: Field): Steps<unknown> | undefined;
  /** What the fields say, when all have been read. `closingBrace` is the place of the last brace. */
  facts(closingBrace: number): RequestFacts;
}

/**
 * Reads the fields of `keys`, and steps over all others. A body is invalid when it is not a JSON object, when a field that
 * is read is given twice or has another type than the reader takes, or when it nests deeper than the scanner goes.
 */
export function* parseBody<Field extends string>(
  scan: JsonScan,
  keys: KeyTable<Field>,
  reader: RequestReader<Field>,
): Steps<ParsedRequest> {
  yield* readFieldsInSteps(scan, keys, (field) => reader.read(field));
  const closingBrace = scan.pos - 1;
  if (!scan.atEnd()) return { kind: 'invalid', problem: scan.problem ?? '' };
  return { kind: 'parsed', facts: reader.facts(closingBrace) };
}
