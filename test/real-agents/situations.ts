// Which situations each row of the capture and tools tables plays. A situation is left out only if another trial covers
// it, as the comments say.

import type { CaptureSituation, ToolSituation } from '../../scripts/reference/clients.ts';
import { CAPTURED_PACKAGES, type CapturedPackage, type ClientPackage, TOOL_PACKAGES } from './packages.ts';

/** One client of each runtime, by row. They play every situation. */
export const RUNTIME_ROWS = {
  Bun: 'Claude Code',
  Rust: 'Codex (API key)',
  Python: 'Hermes (OpenAI)',
  Java: 'LangChain4j',
  Go: 'OpenAI SDK for Go',
  Node: 'pi (Anthropic)',
} as const;

/** Rows that share a name with an earlier one, but get their denials in another form or use other tools. */
const SEPARATE_CLIENTS = ['OpenClaw (embeddings)', 'Codex (gpt-5-mini, shell)'];

/** Whether the row runs the client of an earlier row, with another API or another source of tools. */
function isVariant({ name }: ClientPackage, rows: readonly ClientPackage[]): boolean {
  const clientOf = (row: string): string => row.replace(/ \(.*/, '');
  const first = rows.find((row) => clientOf(row.name) === clientOf(name));
  return first?.name !== name && !SEPARATE_CLIENTS.includes(name);
}

/**
 * - The differences table plays `allowed` for every client, and `restricted` is the same for a client without tools.
 * - `budget`, `dollars` and `longName` give the same class of denial, so one of them is enough.
 * - A client reacts to each class in its first row. A variant adds only its API's tool calls and error format.
 */
export function captureSituationsOf(client: CapturedPackage): readonly CaptureSituation[] {
  if (Object.values<string>(RUNTIME_ROWS).includes(client.name))
    return ['allowed', 'restricted', 'short', 'long', 'budget', 'dollars', 'longName', 'stopped'];
  const tools = client.removals.length > 0 ? (['restricted'] as const) : [];
  const exhausted = client.isCheap ? 'budget' : 'dollars';
  if (isVariant(client, CAPTURED_PACKAGES)) return [...tools, exhausted];
  return [...tools, 'short', 'long', exhausted, 'stopped'];
}

/**
 * `thinking` also has an allowed call, as `beside` does, and `usedUp` replaces a lone call, as `alone` does. A client
 * waits for a `held` call in its first row.
 */
export function toolSituationsOf(client: ClientPackage): readonly ToolSituation[] {
  return isVariant(client, TOOL_PACKAGES)
    ? ['allowed', 'thinking', 'usedUp']
    : ['allowed', 'alone', 'beside', 'thinking', 'held', 'usedUp'];
}
