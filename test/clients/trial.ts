// One client under `flyball run`, in one situation, in front of the mock provider: what a user would see.

import { fileURLToPath } from 'node:url';
import type { ClientSituation } from '../../scripts/client-table.ts';
import { policyOf } from '../sidecar/governed.ts';
import { type ClientRun, createHome, PATIENCE_MS, runClient, type Surroundings } from './run-client.ts';

const PRIME = fileURLToPath(new URL('agents/prime.mjs', import.meta.url));

/** How the mock's answers begin. */
const ANSWER = 'flow gate speed';

/** Some clients name their session with a small model, too. */
const MODELS = 'match: {models: [prime, gpt-5-mini, "gpt-6*", "claude-*", "*anthropic.claude-*"]}';
const DENY = 'onLimit: {action: Deny}';

/** One limit each, that one call before the agent has used up. */
const LIMITS: Readonly<Record<ClientSituation, string>> = {
  fits: `{name: calls, unit: Requests, ${MODELS}, rates: [{limit: 1000, window: 1m}]}`,
  held: `{name: calls, unit: Requests, ${MODELS}, rates: [{limit: 1, window: 50s}], onLimit: {maxWait: 60s}}`,
  short: `{name: calls, unit: Requests, ${MODELS}, rates: [{limit: 1, window: 50s}], ${DENY}}`,
  long: `{name: calls, unit: Requests, ${MODELS}, rates: [{limit: 1, window: 30m}]}`,
  budget: `{name: calls, unit: Requests, ${MODELS}, budget: {limit: 1, period: Total}}`,
  forbidden: `{name: calls, unit: Requests, ${MODELS}, rates: [{limit: 0, window: 1h}]}`,
};

/** What was seen, in words; undefined where the client did not meet the situation. */
export async function tryClient(
  command: readonly string[],
  situation: ClientSituation,
  surroundings: Surroundings,
): Promise<string | undefined> {
  const home = createHome(policyOf([LIMITS[situation]]), surroundings.provider);
  const primed = ['sh', '-c', `"${process.execPath}" "${PRIME}"; exec "$@"`, 'sh', ...command];
  return describe(situation, await runClient(primed, home, surroundings).finally(home.remove));
}

function describe(situation: ClientSituation, { exitCode, usage, text }: ClientRun): string | undefined {
  const models = usage.filter(({ subject }) => subject !== 'prime' && subject !== 'unknown');
  const requests = models.reduce((sum, { admitted, refused }) => sum + admitted + refused, 0);
  const isMet = models.some(({ held, refused }) => (situation === 'held' ? held : refused) > 0);
  if (!isMet && situation !== 'fits') return undefined;
  const count = requests === 1 ? '1 request' : `${requests} requests`;
  if (text.includes(ANSWER)) return `finishes, ${count}`;
  if (exitCode === 143) return `silent for ${PATIENCE_MS / 1_000} s, ${count}`;
  return `stops ${text.includes('test/calls') ? 'with the text' : 'without the text'}, ${count}`;
}
