// Tells a failing JSON-RPC server from a caller's mistake. The code is not enough: MCP SDKs report every exception of a
// tool in the same way, either as an internal error or as a result with `isError`. So the text decides.

import { INTERNAL_ERROR } from '../../protocol/http/json-rpc.ts';
import { isMap, type JsonObject, mapOf, mapsOf, numberOf, textOf } from '../../protocol/json/json.ts';
import { RPC_UNRUN_CODES } from '../../protocol/response/unrun-requests.ts';

/** The cause comes first. Later text is often a stack trace, the query or a program's output. */
const MAX_TEXT = 512;

/** These take precedence over OVERLOAD, because they echo the caller's input, which may contain any words. */
const INVALID_INPUT = anyOf(
  /syntax|validation error|does(?: not|n't) exist|no such|unknown (?:tool|column)/,
  /invalid[ _](?:arg|param|input|value|type)/,
);

/** How databases, connection pools and HTTP clients say that a server is overloaded or unreachable. */
const OVERLOAD = anyOf(
  /too many (?:clients|connections|requests|open files|concurrent|simultaneous)|max number of clients/,
  /connection slots|no more connections|max_user_connections|queuepool limit|(?:get|acquire) a connection/,
  /(?:pool|resource)\b.{0,20}exhausted|resource_?exhausted|out of (?:shared )?memory|\boverloaded\b/,
  /rate[ _-]?limit(?:ed|[ _]?(?:error|exceeded|reached))|\bthrottl(?:ed|ing)|quota exceeded|try again later/,
  /(?:server|service|database) (?:is )?(?:too )?(?:busy|locked|unavailable)|temporarily unavailable/,
  /database system is|bad gateway|internal server error|\b(?:status|status code|http|error)[ :=]{1,3}(?:429|50[0234]|529)\b/,
  /(?:statement|query|lock|wait|pool|connect|connection|acquisition|request|read|gateway)[ _]?time(?:d |-)?out/,
  /timeout (?:of \d+ms )?(?:exceeded|expired)|deadline[ _]exceeded|execution time exceeded/,
  /\be(?:connrefused|connreset|timedout)\b|connection (?:refused|reset|terminated)|socket hang up|fetch failed/,
  /(?:cannot|can't|could not|unable to|failed to) connect/,
);

/** Signs that an internal error is about one request: it states a rule, or quotes a name or a value. */
const REJECTION = anyOf(
  /\b(?:invalid|malformed|missing|required?|requires|must|cannot|can't|only|expected|ambiguous|duplicate|violates)\b/,
  /\b(?:denied|forbidden|unauthorized|unsupported|unrecognized|unterminated|validation|already|bad request)\b/,
  /\bnot (?:found|allowed|permitted|supported|implemented|valid|unique|in|an?)\b|out of range|too (?:long|large)/,
  /too (?:many|few)|\b(?:null|undefined|improper|incorrect|wrong|illegal|unequal|mismatch|overflow)\b/,
  /could not (?:find|parse|determine|identify)|more than one|there is no|\bunknown (?!error)|\b4\d\d\b|["`«»]|\s'/,
);

/**
 * Whether a JSON-RPC response shows that its server is overloaded or failing. An internal error does, unless its text
 * blames the request. Other errors and `isError` results do only if they say so.
 */
export function isServerFailure({ error, result }: JsonObject): boolean {
  const code = numberOf(mapOf(error).code);
  if (RPC_UNRUN_CODES.includes(code)) return false;
  const text = (isMap(error) ? errorText(error) : toolErrorText(mapOf(result))).slice(0, MAX_TEXT);
  if (INVALID_INPUT.test(text)) return false;
  // Servers that wrap an HTTP API may use its status as the code.
  if (code === 429 || (code >= 500 && code < 600) || OVERLOAD.test(text)) return true;
  return code === INTERNAL_ERROR && !REJECTION.test(text);
}

/** Some servers send a generic message, and put the cause into `data`. */
function errorText({ message, data }: JsonObject): string {
  return [message, ...(isMap(data) ? Object.values(data) : [data])].map(textOf).join('\n');
}

function toolErrorText({ isError, content }: JsonObject): string {
  return isError === true
    ? mapsOf(content)
        .map(({ text }) => textOf(text))
        .join('\n')
    : '';
}

function anyOf(...patterns: readonly RegExp[]): RegExp {
  return new RegExp(patterns.map(({ source }) => source).join('|'), 'i');
}
