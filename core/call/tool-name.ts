// The names of one tool. Clients put the name of an MCP server before those of its tools.

const PREFIX = 'mcp__';
const SEPARATOR = '__';

/** As Gemini CLI writes it. Nothing says where a server with underscores in its name ends: the first one counts. */
const SINGLE_UNDERSCORES = /^mcp_([^_]+)_(.+)$/;

/** Every name under which a tool is known, the one without a server first. `server`: where the name does not say it. */
export function namesOfTool(name: string, server?: string): string[] {
  if (server !== undefined) return [name, `${PREFIX}${server}${SEPARATOR}${name}`];
  const [, named, tool] = SINGLE_UNDERSCORES.exec(name) ?? [];
  if (tool !== undefined) return [...namesOfTool(tool, named), name];
  const serverEnd = name.startsWith(PREFIX) ? name.indexOf(SEPARATOR, PREFIX.length + 1) : -1;
  return serverEnd < 0 ? [name] : [name.slice(serverEnd + SEPARATOR.length), name];
}
