// Keeps each agent's latest tool coverage in a state folder. No decision depends on the file: if it is damaged, or two
// runs write it at once, the next run at worst misses one change. A run with `--state none` has nothing to compare
// with, so it prints the report whenever it prints a usage table.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { attempt } from '../../../core/common/attempt.ts';
import { listOf, mapOf, textOf } from '../../../core/common/plain-value.ts';
import { replaceFile } from '../../../lib/state-file/replace-file.ts';
import { toPlainName } from '../../../sidecar/protocol/tool-calls/notice.ts';
import type { ToolCoverage } from './coverage-tracker.ts';

const FILE = 'tool-coverage.json';
const FORMAT = 1;

/** Only the agents whose coverage changed most recently are kept. */
const MAX_AGENTS = 16;

/** Returns the coverage of each agent, most recently changed first. Empty if the file is missing or unreadable. */
export function readSavedCoverage(folder: string): ToolCoverage[] {
  const { format, agents } = mapOf(attempt(() => JSON.parse(readFileSync(join(folder, FILE), 'utf8'))));
  return format === FORMAT ? listOf(agents).map(parseCoverage) : [];
}

/** Saves an agent's coverage if possible, and resolves to how it compares with the saved one. Never rejects. */
export async function updateSavedCoverage(
  folder: string,
  coverage: ToolCoverage,
): Promise<'first' | 'same' | 'changed'> {
  const saved = readSavedCoverage(folder);
  if (saved.some((each) => isDeepStrictEqual(each, coverage))) return 'same';
  const agents = [coverage, ...saved.filter(({ agent }) => agent !== coverage.agent)].slice(0, MAX_AGENTS);
  await replaceFile(join(folder, FILE), JSON.stringify({ format: FORMAT, agents })).catch(() => undefined);
  return saved.some(({ agent }) => agent === coverage.agent) ? 'changed' : 'first';
}

function parseCoverage(value: unknown): ToolCoverage {
  const { agent, actions, uncoveredTools, removedProviderTools, truncated } = mapOf(value);
  return {
    agent: parseName(agent),
    actions: listOf(actions)
      .map(mapOf)
      .map(({ action, always, byArguments }) => ({
        action: parseName(action),
        always: listOf(always).map(parseName),
        byArguments: listOf(byArguments).map(parseName),
      })),
    uncoveredTools: listOf(uncoveredTools).map(parseName),
    removedProviderTools: listOf(removedProviderTools).map(parseName),
    truncated: truncated === true,
  };
}

function parseName(value: unknown): string {
  return toPlainName(textOf(value));
}
