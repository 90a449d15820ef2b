// Simulates a kind of agent against the real runaway rules, in virtual time.

import { type HashedCall, RunawayRules, type RunawayVerdict } from '../core/runaways/runaway-rules.ts';
import { fingerprintOf } from '../sidecar/protocol/turns/fingerprint.ts';
import { Dice, type PlayedCall } from './runaway-agent.ts';
import type { Kind } from './runaway-kinds.ts';

/** The waste up to and including the first call that a rule acted on, and the number of subagents started by then. */
export type Waste = { readonly calls: number; readonly dollars: number; readonly agents: number };

const NEVER = Number.POSITIVE_INFINITY;
const SEEDS = 40;

/**
 * Returns the waste for each seed. `slowed`: until a call is held or denied under Throttle. `stopped`: until a call is
 * denied under Quarantine.
 */
export function play(kind: Kind, until: 'slowed' | 'stopped'): Waste[] {
  const mild: readonly RunawayVerdict['act'][] = until === 'slowed' ? ['note'] : ['note', 'hold'];
  return Array.from({ length: SEEDS }, (_, seed) => {
    const calls = kind(new Dice(seed))
      .flatMap((agent) => agent.calls)
      .sort((a, b) => a.atMs - b.atMs);
    const rules = new RunawayRules();
    const met = calls.findIndex((call) => {
      const seen = toSeen(call);
      const verdict = rules.judge(seen, call.atMs, until === 'stopped');
      rules.recordResponse(seen, call.isRefused ? 429 : 200, undefined, call.atMs);
      return verdict !== undefined && !mild.includes(verdict.act);
    });
    return met < 0 ? { calls: NEVER, dollars: NEVER, agents: NEVER } : toWaste(calls.slice(0, met + 1));
  });
}

function toWaste(calls: readonly PlayedCall[]): Waste {
  const wasted = calls.filter(({ isWasted }) => isWasted);
  return {
    calls: wasted.length,
    dollars: wasted.reduce((sum, { micros }) => sum + micros, 0) / 1_000_000,
    agents: new Set(calls.map(({ agent }) => agent).filter((agent) => agent > 0)).size,
  };
}

function toSeen({
  agent,
  parent,
  isPeer,
  turn,
  step: { call, text, isFailure = false },
}: PlayedCall): HashedCall {
  const news = [fingerprintOf({ call, text, isFailure })];
  const lineage = agent === 0 || isPeer ? undefined : { family: -1, agent, parent };
  return { conversation: agent, target: 0, turn: { length: turn, news }, lineage };
}
