// Parses a request body as one JSON object, in one pass and without copying.

import { runToCompletion, type Steps } from '../../../lib/runtime/slices.ts';
import { readFieldsInSteps } from '../json/json-fields.ts';
import type { JsonKeyTable } from '../json/json-keys.ts';
import { JsonScan } from '../json/json-scan.ts';
import type { Endpoint, ParsedRequest, RequestFacts } from '../protocol.ts';

/** Reads the fields of one request. */
export interface RequestReader<Field extends string> {
  /** Consumes the value of a field. It either does so synchronously, or returns the steps that do so. */
  read(field: Field): Steps<unknown> | undefined;
  /** The facts, after all fields are read. `closingBrace` is the offset of the last brace. */
  facts(closingBrace: number): RequestFacts;
}

/**
 * Reads the fields in `keys`, and skips all others. A body is invalid if it is not a JSON object, or nests too deeply.
 * It is also invalid if one of these fields occurs twice or has a type that the reader rejects.
 */
export function* parseBody<Field extends string>(
  scan: JsonScan,
  keys: JsonKeyTable<Field>,
  reader: RequestReader<Field>,
): Steps<ParsedRequest> {
  yield* readFieldsInSteps(scan, keys, (field) => reader.read(field));
  const closingBrace = scan.pos - 1;
  if (!scan.atEnd()) return { kind: 'invalid', problem: scan.problem ?? '' };
  return { kind: 'parsed', facts: reader.facts(closingBrace) };
}

/** Returns both parsers for a JSON endpoint: the given incremental parser and a synchronous wrapper. */
export function jsonParsers(
  parseInSteps: (scan: JsonScan) => Steps<ParsedRequest>,
): Pick<Endpoint, 'parseRequest' | 'parseInSteps'> {
  return { parseRequest: (body) => runToCompletion(parseInSteps(new JsonScan(body))), parseInSteps };
}
