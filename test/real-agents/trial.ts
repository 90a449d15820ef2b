// Runs one client under `flyball run` against the mock provider in one situation, and describes what a user would see.

import { fileURLToPath } from 'node:url';
import type { ClientSituation } from '../../scripts/reference/clients.ts';
import { policyOf } from '../sidecar/governed.ts';
import { type Outcome, toOutcome } from './outcome.ts';
import type { ClientPackage } from './packages.ts';
import { judgeReaction } from './reactions.ts';
import { type ClientRun, createHome, PATIENCE_MS, runClient, type Surroundings } from './run-client.ts';

export const PRIME = fileURLToPath(new URL('agents/prime.mjs', import.meta.url));

/** The prefix of every mock response. */
export const ANSWER = 'flow gate speed';

/** Some clients name their session with a small model, too. */
export const MODELS =
  'match: {models: [prime, gpt-5-mini, "gpt-6*", "claude-*", "*anthropic.claude-*", "gemini-*", "llama*", "text-embedding-*"]}';
/** Matches a denial but not Flyball's own messages, which also name the limit. A client may wrap lines. */
const DENIAL = /(?:for|by)\s+test\/calls\s+\(/;

/** The messages that OpenClaw shows instead of the real error, which it only logs. */
const MISLEADING = /API rate limit reached|Authentication failed/;

const DENY = 'onLimit: {action: Deny}';

/** One limit per situation, exhausted by a single call before the agent starts. */
export const LIMITS: Readonly<Record<ClientSituation, string>> = {
  fits: `{name: calls, unit: Requests, ${MODELS}, rates: [{limit: 1000, window: 1m}]}`,
  held: `{name: calls, unit: Requests, ${MODELS}, rates: [{limit: 1, window: 50s}], onLimit: {maxWait: 60s}}`,
  short: `{name: calls, unit: Requests, ${MODELS}, rates: [{limit: 1, window: 50s}], ${DENY}}`,
  long: `{name: calls, unit: Requests, ${MODELS}, rates: [{limit: 1, window: 30m}]}`,
  budget: `{name: calls, unit: Requests, ${MODELS}, budget: {limit: 1, period: Total}}`,
  forbidden: `{name: calls, unit: Requests, ${MODELS}, rates: [{limit: 0, window: 1h}]}`,
};

/** A second exhausted budget. Its name puts digits into the denial that some clients mistake for a server error. */
const WITH_DIGITS = LIMITS.budget.replace('name: calls', 'name: top-500');

/** Describes the client's reaction, and compares it with the expected one. */
export async function tryClient(
  { name, command }: Pick<ClientPackage, 'name' | 'command'>,
  situation: ClientSituation,
  surroundings: Surroundings,
): Promise<Outcome> {
  const limits = situation === 'budget' ? [LIMITS.budget, WITH_DIGITS] : [LIMITS[situation]];
  const home = createHome(policyOf(limits), surroundings.provider);
  const run = await runClient(primed(command), home, surroundings).finally(home.remove);
  const cell = describe(situation, run);
  return toOutcome(cell, judgeReaction(name, situation, cell), run);
}

/** The command, after one call that uses up a limit. */
export function primed(command: readonly string[]): readonly string[] {
  return ['sh', '-c', `"${process.execPath}" "${PRIME}"; exec "$@"`, 'sh', ...command];
}

/**
 * Describes the observed behaviour, or returns undefined if the client did not encounter the situation. `answer` is what
 * the client prints when it finishes, and `denial` matches what it must print otherwise.
 */
export function describe(
  situation: string,
  { exitCode, usage, text }: ClientRun,
  answer = ANSWER,
  denial = DENIAL,
): string | undefined {
  const models = usage.filter(({ subject }) => subject !== 'prime' && subject !== 'unknown');
  const requests = models.reduce((sum, { admitted, refused }) => sum + admitted + refused, 0);
  const isMet = models.some(({ held, refused }) => (situation === 'held' ? held : held + refused) > 0);
  if (!isMet && situation !== 'fits') return undefined;
  const count = requests === 1 ? '1 request' : `${requests} requests`;
  if (text.includes(answer)) return `finishes, ${count}`;
  if (exitCode === 143) return `silent for ${PATIENCE_MS / 1_000} s, ${count}`;
  const hasText = denial.test(text) && !MISLEADING.test(text);
  return `stops ${hasText ? 'with the text' : 'without the text'}, ${count}`;
}
