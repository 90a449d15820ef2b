// How MCP clients and servers declare support for tasks. Flyball declares it for the server, which never sees the task.

import { editJson, type JsonMap, mapAt } from './exact-json.ts';
import type { McpMessage } from './message.ts';

/** core: the tasks of revision 2025-11-25. extension: those of later revisions. */
export type TaskDialect = 'core' | 'extension';

export const CORE_REVISION = '2025-11-25';

const EXTENSION = 'io.modelcontextprotocol/tasks';
const CLIENT_EXTENSIONS = ['_meta', 'io.modelcontextprotocol/clientCapabilities', 'extensions'];

/** The dialect for the header MCP-Protocol-Version. Revisions are dates. */
export function dialectOf(revision = ''): TaskDialect {
  return revision > CORE_REVISION ? 'extension' : 'core';
}

export function asksForTask({ params }: McpMessage, dialect: TaskDialect): boolean {
  return mapAt(params, ...(dialect === 'core' ? ['task'] : [...CLIENT_EXTENSIONS, EXTENSION])) !== undefined;
}

/** Rewrites a call as if its client did not support tasks. */
export function withoutTask(request: Buffer): Buffer {
  return editJson(request, ({ params }) => {
    delete mapAt(params)?.task;
    delete mapAt(params, ...CLIENT_EXTENSIONS)?.[EXTENSION];
  });
}

/** Adds tasks to the result of `initialize` or `server/discover`. */
export function offerTasks(response: Buffer): Buffer {
  return editJson(response, ({ result }) => {
    const capabilities = mapAt(result, 'capabilities');
    const revision = mapAt(result)?.protocolVersion;
    if (capabilities === undefined) return;
    if (revision === undefined) addPath(capabilities, ['extensions', EXTENSION]);
    if (revision !== CORE_REVISION) return;
    addPath(capabilities, ['tasks', 'cancel']);
    addPath(capabilities, ['tasks', 'requests', 'tools', 'call']);
  });
}

/** Marks the long tools in the result of `tools/list`. */
export function markLongTools(response: Buffer, isLong: (tool: string) => boolean): Buffer {
  return editJson(response, ({ result }) => {
    const tools = mapAt(result)?.tools;
    for (const tool of Array.isArray(tools) ? tools.map((each) => mapAt(each)) : [])
      if (typeof tool?.name === 'string' && isLong(tool.name))
        tool.execution = { ...mapAt(tool.execution), taskSupport: 'optional' };
  });
}

function addPath(map: JsonMap, [key, ...rest]: readonly string[]): void {
  if (key === undefined) return;
  const inner = mapAt(map, key) ?? {};
  map[key] = inner;
  addPath(inner, rest);
}
