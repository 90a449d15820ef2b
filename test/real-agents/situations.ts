// The situations that each row of the capture and tools tables runs. The tables are samples: every client meets every
// class of denial, but not with every API.

import type { CaptureSituation, ToolSituation } from '../../scripts/reference/clients.ts';
import { CAPTURED_PACKAGES, type CapturedPackage, type ClientPackage, TOOL_PACKAGES } from './packages.ts';

/** One client of each runtime, by row. They run every situation. */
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
 * - The differences table runs `allowed` for every client. For a client without tools, `restricted` is the same.
 * - `budget`, `dollars` and `longName` cause the same class of denial, so most rows run only one of them.
 * - A client's first row runs each class of denial. A row for another of its APIs runs one class, and tool calls.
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
 * A client's first row runs every situation. Its other rows omit `held`, and two situations that others include:
 * `thinking` includes `beside`, and `usedUp` includes `alone`.
 */
export function toolSituationsOf(client: ClientPackage): readonly ToolSituation[] {
  return isVariant(client, TOOL_PACKAGES)
    ? ['allowed', 'thinking', 'usedUp']
    : ['allowed', 'alone', 'beside', 'thinking', 'held', 'usedUp'];
}
