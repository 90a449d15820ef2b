// How the wrapper of a stdio server, which has no metrics, tells a sidecar about the calls that it denied with
// TOO_MANY_CALLS. A report is a notification, so no limit applies to it.

import { mapOf, numberOf, parseJson } from '../../protocol/json/json.ts';

const METHOD = 'notifications/flyball/denied';

/** Longer messages on the same route, such as tool lists, are not parsed. */
const MAX_REPORT_BYTES = 128;

/** Builds the report of `count` denials. */
export function toDenialReport(count: number): Buffer {
  return Buffer.from(JSON.stringify({ jsonrpc: '2.0', method: METHOD, params: { count } }));
}

/** Returns the number of denials in a report, or undefined for any other message. */
export function readDenialReport(message: Buffer): number | undefined {
  if (message.length > MAX_REPORT_BYTES) return undefined;
  const { method, params } = mapOf(parseJson(message));
  const count = numberOf(mapOf(params).count);
  return method === METHOD && Number.isSafeInteger(count) && count > 0 ? count : undefined;
}
