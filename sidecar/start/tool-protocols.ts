// The table of the protocols that tool servers speak. See front-ends/http/tool-protocol.ts.

import { type A2aParts, createA2a, JOINED_A2A } from '../a2a/protocol.ts';
import { createMcp, type McpParts } from '../mcp/protocol.ts';
import type { SidecarSettings } from '../settings/settings.ts';
import { openTasks } from '../tasks/open-tasks.ts';

type ToolParts = Parameters<typeof openTasks>[2] &
  Omit<McpParts & A2aParts, 'tasks' | 'sharedTasks' | 'maxBodyBytes'> & { readonly isJoined: boolean };

/** Sets up a sidecar's tasks and tool protocols. Protocols are tried in the order listed. */
export function openTools(settings: SidecarSettings, sharedTasks: A2aParts['sharedTasks'], given: ToolParts) {
  const opened = openTasks(settings, sharedTasks, given);
  const parts = { ...given, tasks: opened.tasks, sharedTasks, maxBodyBytes: settings.maxBody };
  return { ...opened, toolProtocols: [createMcp(parts), given.isJoined ? JOINED_A2A : createA2a(parts)] };
}
