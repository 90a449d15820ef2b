// Runs simulations in the test process.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { SDK_TIMEOUT_MS } from '../../../cli/simulate/client-holds.ts';
import { type Replay, type ReplayOptions, replayLogs } from '../../../cli/simulate/log-replay.ts';
import { readSimulationPrices } from '../../../cli/simulate/simulation-prices.ts';
import type { Policy } from '../../../core/policy/policy.ts';
import { temporaryFolder } from '../../temporary-folder.ts';
import { createTextSource } from '../../text-source.ts';

export const PRICES = await readSimulationPrices(undefined);

export async function policiesOf(yaml: string): Promise<readonly Policy[]> {
  const load = await createTextSource(yaml).load();
  return load.kind === 'loaded' ? load.policies : [];
}

/** Writes a temporary file that is deleted after the test, and returns its path. */
export function fileOf(text: string, name = 'log.jsonl'): string {
  const path = join(temporaryFolder(), name);
  writeFileSync(path, text);
  return path;
}

export async function replayOf(
  yaml: string,
  paths: readonly string[],
  clientTimeoutMs = SDK_TIMEOUT_MS,
): Promise<Replay & { options: ReplayOptions }> {
  const options = { policies: await policiesOf(yaml), prices: PRICES, clientTimeoutMs };
  const replay = await replayLogs(paths, options);
  if (replay === undefined) throw new Error('the log has no call');
  return { ...replay, options };
}
