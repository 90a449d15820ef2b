// The names of tools that are called over HTTP.

import { UNKNOWN } from '../../../core/call/call.ts';

/** Longest name kept, in characters; a longer segment is cut, and so limited under the cut name. */
const MAX_LENGTH = 128;

/** Most paths: nothing in them is to be decoded or cut. */
const ONE_PLAIN_NAME = /^\/[a-z0-9_-]{1,128}$/;

/** Segments looked at. */
const MAX_SEGMENTS = 64;

/**
 * The names under which an HTTP call could be known as a tool: its decoded path segments, the first one first, each
 * also without its parameters (`search;v=1` is `search` to some servers); UNKNOWN for the root.
 * Undefined when a segment cannot be decoded or there are too many.
 */
export function toolNamesOf(path: string): string[] | undefined {
  if (ONE_PLAIN_NAME.test(path)) return [path.slice(1)];
  const segments = path.split('/').filter((segment) => segment !== '');
  if (segments.length > MAX_SEGMENTS) return undefined;
  if (segments.length === 0) return [UNKNOWN];
  try {
    return segments.flatMap(namesOf);
  } catch {
    // A malformed escape: decodeURIComponent has no other way to say so.
    return undefined;
  }
}

/** Throws on a malformed escape. */
function namesOf(segment: string): string[] {
  // In one spelling: `Search` and `search` are one tool to some servers, and must not have two buckets.
  const name = decodeURIComponent(segment).trim().toLowerCase().slice(0, MAX_LENGTH);
  const semicolon = name.indexOf(';');
  return semicolon < 0 ? [name] : [name.slice(0, semicolon), name];
}
