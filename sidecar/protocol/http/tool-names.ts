// The names of tools that are called over HTTP.

import { UNKNOWN } from '../../../core/call/call.ts';

/** Maximum name length, in characters. A longer segment is truncated, and limits apply to the truncated name. */
const MAX_LENGTH = 128;

/** The fast path for most requests: nothing to decode or truncate. */
const ONE_PLAIN_NAME = /^\/[a-z0-9_-]{1,128}$/;

/** Maximum number of path segments. */
const MAX_SEGMENTS = 64;

/**
 * Returns the tool names of an HTTP call, which are its decoded path segments in order. Each segment is also listed
 * without its parameters, because some servers read `search;v=1` as `search`. The root path has the name UNKNOWN.
 * Returns undefined if a segment cannot be decoded or there are too many.
 */
export function toolNamesOf(path: string): string[] | undefined {
  if (ONE_PLAIN_NAME.test(path)) return [path.slice(1)];
  const segments = path.split('/').filter((segment) => segment !== '');
  if (segments.length > MAX_SEGMENTS) return undefined;
  if (segments.length === 0) return [UNKNOWN];
  try {
    return segments.flatMap(namesOf);
  } catch {
    // decodeURIComponent throws on a malformed escape.
    return undefined;
  }
}

/** Returns the tool names for one path segment. Throws on a malformed escape. */
function namesOf(segment: string): string[] {
  // Normalize the case: some servers treat `Search` and `search` as one tool, so they must share a bucket.
  const name = decodeURIComponent(segment).trim().toLowerCase().slice(0, MAX_LENGTH);
  const semicolon = name.indexOf(';');
  return semicolon < 0 ? [name] : [name.slice(0, semicolon), name];
}
