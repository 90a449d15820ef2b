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
