// The names of one tool. Clients prefix the names of MCP tools with the name of their server.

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

/** A name, as opposed to an id or a token, which must not be recorded. */
const PLAIN_NAME = /^[a-z]{1,24}\d?(?:[-_.:][a-z]{1,24}\d?){0,7}$/;

/** The tool of a plain HTTP call with these path segments: the first one, unless it is only a prefix of a name. */
export function toolOfPath(segments: readonly string[]): string | undefined {
  const [first] = segments;
  if (first === undefined || !PATH_PREFIX.test(first)) return first;
  const next = segments.find((segment) => !PATH_PREFIX.test(segment));
  return next !== undefined && PLAIN_NAME.test(next) ? next : first;
}
