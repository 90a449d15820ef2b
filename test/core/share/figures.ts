// How well sidecars share one limit, by a meter of its own: whole deciders and owners in virtual time.

import { createRule } from '../sample-rules.ts';
import { SharedWorld } from './shared-world.ts';

/** Units a second, and units that the bucket holds. */
export type Numbers = { readonly perS: number; readonly burst: number };

/** Limits of the usual sizes: a hot one, and two below that. */
export const LIMITS: readonly (readonly [string, Numbers])[] = [
  ['100 a second', { perS: 100, burst: 100 }],
  ['40 a second', { perS: 40, burst: 40 }],
  ['1,000 a minute', { perS: 1_000 / 60, burst: 1_000 }],
];

const GOOD = { lost: 0, doubled: 0, late: 0 };
const BAD = { lost: 50, doubled: 50, late: 20 };

export type Trouble = 'none' | 'bad network, an owner dies every 17 s' | 'no owner after the start';

const TROUBLES: Readonly<Record<Trouble, { readonly faults: typeof BAD; readonly crashEveryMs: number }>> = {
  none: { faults: GOOD, crashEveryMs: Number.POSITIVE_INFINITY },
  'bad network, an owner dies every 17 s': { faults: BAD, crashEveryMs: 17_000 },
  'no owner after the start': { faults: GOOD, crashEveryMs: Number.POSITIVE_INFINITY },
};

/** What came of one run. */
export type Figures = {
  /** Units beyond the limit at the worst moment. */
  readonly over: number;
  /** What was admitted, as a part of the limit, and of what was wanted. */
  readonly used: number;
  readonly passed: number;
  /** Calls that were decided without asking, denials included. */
  readonly alone: number;
  /** Half of all differences from max-min shares, as a part of what was admitted. */
  readonly unfair: number;
  /** Of all sidecars. */
  readonly reportsPerS: number;
};

/** `demand`: what calls want at each sidecar, as parts of the limit. */
export function measure(
  { perS, burst }: Numbers,
  demand: readonly number[],
  trouble: Trouble,
  seed: number,
): Figures {
  const fillMs = (1_000 * burst) / perS;
  const shape = { capacity: burst, limit: Math.round(perS * 60), windowMs: 60_000 };
  const world = new SharedWorld({
    ...{ seed, rule: createRule({ shape }), callsPerS: demand.map((part) => part * perS), spreads: true },
    ...TROUBLES[trouble],
  });
  world.run(3 * fillMs + 5_000);
  const before = { calls: world.calls, asked: world.asked, reports: world.reports };
  const admittedBefore = world.admitted.length;
  if (trouble === 'no owner after the start') world.removeOwner();
  const ms = 3 * fillMs + 60_000;
  world.run(ms);
  const admitted = world.admitted.slice(admittedBefore);
  const limitUnits = (perS * ms) / 1_000;
  const parts = demand.map((_, at) => admitted.filter(({ sidecar }) => sidecar === at).length / limitUnits);
  const used = admitted.length / limitUnits;
  const fair = maxMin(demand, used);
  const calls = world.calls - before.calls;
  return {
    over: excessOf(world, { perS, burst }),
    used,
    passed: admitted.length / calls,
    alone: 1 - (world.asked - before.asked) / calls,
    unfair: parts.reduce((sum, part, at) => sum + Math.abs(part - (fair[at] ?? 0)), 0) / 2 / used,
    reportsPerS: (1_000 * (world.reports - before.reports)) / ms,
  };
}

function excessOf({ admitted }: SharedWorld, { perS, burst }: Numbers): number {
  let level = burst;
  let lastMs = 0;
  let excess = 0;
  for (const { atMs } of admitted) {
    level = Math.min(burst, level + (perS * (atMs - lastMs)) / 1_000) - 1;
    lastMs = atMs;
    excess = Math.max(excess, -level);
  }
  return excess;
}

/** Who wants least is served first, and nobody has more than those who lack something. */
function maxMin(demand: readonly number[], all: number): number[] {
  const parts = demand.map(() => 0);
  let left = all;
  const ascending = [...demand.keys()].sort((a, b) => (demand[a] ?? 0) - (demand[b] ?? 0));
  for (const [served, at] of ascending.entries()) {
    parts[at] = Math.min(demand[at] ?? 0, left / (demand.length - served));
    left -= parts[at] ?? 0;
  }
  return parts;
}
