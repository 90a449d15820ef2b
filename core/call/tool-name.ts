// The names of one tool. Clients prefix the names of MCP tools with the name of their server.

import { hashString } from '../common/hash-string.ts';
import type { Call } from './call.ts';
import { isPlainName } from './plain-name.ts';

const PREFIX = 'mcp__';
const SEPARATOR = '__';

/**
 * Matches Gemini CLI's tool name format. The format is ambiguous if the server name contains underscores, so the server
 * name is assumed to end at the first underscore.
 */
const SINGLE_UNDERSCORES = /^mcp_([^_]+)_(.+)$/;

/**
 * Returns every name of a tool, starting with the name that has no server prefix. Pass `server` if `name` does not
 * include it.
 */
export function namesOfTool(name: string, server?: string): string[] {
  if (server !== undefined) return [name, `${PREFIX}${server}${SEPARATOR}${name}`];
  const [, named, tool] = SINGLE_UNDERSCORES.exec(name) ?? [];
  if (tool !== undefined) return [...namesOfTool(tool, named), name];
  const serverEnd = name.startsWith(PREFIX) ? name.indexOf(SEPARATOR, PREFIX.length + 1) : -1;
  return serverEnd < 0 ? [name] : [name.slice(serverEnd + SEPARATOR.length), name];
}

/** A path segment that comes before the names of all tools, such as `api` or `v2`. */
const PATH_PREFIX = /^(?:api|v\d{1,3}(?:(?:alpha|beta)\d?)?)$/;

/** The name of a tool below a prefix, as opposed to the id of an object. */
const WORDS = /^[a-z]{1,24}\d?(?:[-_.:][a-z]{1,24}\d?){0,7}$/;

/** Whether this path segment comes before the names of all tools. */
export function isPathPrefix(segment: string): boolean {
  return PATH_PREFIX.test(segment);
}

const REDACTED = 'redacted-';

/**
 * The tool of a plain HTTP call with these path segments: the first one, unless it is only a prefix of a name. It is in
 * the form of `toRecordedName`.
 */
export function toolOfPath(segments: readonly string[]): string | undefined {
  const [first] = segments;
  if (first === undefined) return undefined;
  const next = PATH_PREFIX.test(first) ? segments.find((segment) => !PATH_PREFIX.test(segment)) : undefined;
  return toRecordedName(next !== undefined && WORDS.test(next) ? next : first);
}

/**
 * Returns a path segment as it may be recorded. One that may be a token becomes a short digest, such as
 * `redacted-3fa9c1d2`, so that it keeps its own buckets and rows.
 */
export function toRecordedName(segment: string): string {
  return isPlainName(segment) ? segment : REDACTED + hashString(segment).toString(16).padStart(8, '0');
}

/** Whether `toRecordedName` has replaced this name. */
export function isRedacted(name: string): boolean {
  return name.startsWith(REDACTED);
}

/** Whether `recorded` has the digest of `segment`. The key of an override has other text around that. */
export function isRecordedAs(segment: string, recorded: string): boolean {
  return recorded.includes(REDACTED) && !isPlainName(segment) && recorded.includes(toRecordedName(segment));
}

/** Returns the call's tool as the caller wrote it. It may be a secret, so use it only to evaluate rules. */
export function writtenToolOf({ tool, toolNames }: Pick<Call, 'tool' | 'toolNames'>): string {
  return isRedacted(tool) ? (toolNames.find((name) => toRecordedName(name) === tool) ?? tool) : tool;
}
