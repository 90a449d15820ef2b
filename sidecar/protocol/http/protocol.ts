// The `Protocol` for any other HTTP service.

import type { Protocol, Route } from '../protocol.ts';
import { toDenialResponse } from './denial-response.ts';
import { toolNamesOf } from './tool-names.ts';

/** Matches the suffixes of model API paths on any server, including variants that lenient servers accept. */
const MODEL_CALL =
  /\/(?:chat\/completions|completions|messages|responses(?:\/compact)?|embeddings|images\/(?:generations|edits)|audio\/[a-z]+)\/*$/i;

export const http: Protocol = { route, toDenialResponse };

// Routes requests to any other HTTP service. Every call is a tool call, and costs no tokens unless it looks like a
// model call.

/**
 * A call to a tool server costs no tokens or dollars, unless its path suffix looks like a model call. Without this
 * exception, a provider configured under another name would bypass token and dollar limits.
 */
function route(method: string, path: string): Route {
  const tools = toolNamesOf(path);
  if (tools === undefined)
    return { kind: 'invalid', problem: 'The path has too many segments or an invalid escape sequence.' };
  return { kind: 'unparsed', paid: method === 'POST' && MODEL_CALL.test(path), tools };
}
