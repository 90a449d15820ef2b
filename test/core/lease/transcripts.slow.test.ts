// Pins the behaviour of core/lease/: every message, write and decision of seeded simulations. A refactoring must leave
// both files in testdata/ unchanged. To see what a change of behaviour does, run this with `TRANSCRIPTS=FOLDER` before
// and after it, and compare the two folders.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'vitest';
import { HOUR_MS, MINUTE_MS } from '../../../core/common/time-units.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import type { Priority } from '../../../core/policy/policy.ts';
import { expectGolden } from '../../golden-file.ts';
import { withOverrides } from '../sample-rules.ts';
import { FAULTY_LIMITS, runFaultyClusters, runFaultySlots, runFaultyWorld } from './faulty-world.ts';
import { createRate, dollars, type Limit, RATES } from './figures.ts';
import { SharedWorld } from './shared-world.ts';
import { Transcript } from './transcript.ts';

type Simulation = (seed: number, transcript: Transcript) => unknown;

/** Calls of varying size that refund part of their reservation, through a disconnection, an outage and a restart. */
function outage(
  { rule, cost }: Limit,
  callsPerS: number,
  phaseMs: number,
  more: Partial<LimitRule> = {},
): Simulation {
  return (seed, transcript) => {
    const world = new SharedWorld({ seed, rule: { ...rule, ...more }, sidecars: 3, transcript });
    for (const at of [0, 1, 2])
      world.keepCalling(at, callsPerS / (1 + 2 * at), () => {
        const units = cost(world.choices);
        return { units, used: world.choices.between(1, units), lastsMs: world.choices.between(0, 3_000) };
      });
    const events = [
      () => world.cutOff(0),
      () => world.killOwner(),
      () => world.restart(1),
      () => world.startOwner(),
      () => world.heal(0),
      () => world.kill(2),
      () => world.bury(2),
    ];
    world.run(2 * phaseMs);
    for (const event of events) {
      event();
      world.run(phaseMs);
    }
  };
}

/**
 * A simulation with enough sidecars and calls to be served in rounds, with two priorities and parties of different
 * sizes.
 */
function crowd(maxWaitMs: number): Simulation {
  return (seed, transcript) => {
    const priorityOf = (at: number): Priority => (at < 4 ? 'High' : 'Normal');
    const rule = createRate(300, 1_000, { maxWaitMs });
    const world = new SharedWorld({ seed, rule, sidecars: 40, priorityOf, reportMs: 0.5, transcript });
    for (let at = 0; at < 40; at++) {
      const by = { agent: `a${Math.floor(Math.sqrt(at))}` };
      world.keepCalling(at, 25, () => ({ by, units: world.choices.between(1, 100) === 1 ? 20 : 1 }));
    }
    world.run(6_000);
  };
}

/** Random faults while the amounts of keys are raised and lowered. */
function edits(limit: LimitRule): Simulation {
  const meddle = (world: SharedWorld): void => {
    const { between, pick } = world.choices;
    const override = [
      { user: 'ann' },
      pick([0, 0.5, 4]) * limit.quota,
      world.nowMs + between(1, 30_000),
    ] as const;
    const rule = withOverrides({ ...limit, per: ['user'], failureMode: 'Closed' }, override);
    if (between(0, 1) === 0) world.edit(rule, [...world.sidecars.keys()]);
  };
  return (seed, transcript) => runFaultyWorld(limit, seed, { meddle, transcript });
}

/** More keys than one report has room for, in an outage. */
const manyKeys: Simulation = (seed, transcript) => {
  const rule = createRate(600, 2 * MINUTE_MS, { per: ['user'] });
  const world = new SharedWorld({ seed, rule, sidecars: 2, transcript });
  for (const at of [0, 1]) world.keepCalling(at, 3, () => ({ user: `u${world.choices.between(1, 150)}` }));
  world.run(40_000);
  world.killOwner();
  world.run(40_000);
  world.restart(0);
  world.run(150_000);
  world.startOwner();
  world.run(10_000);
};

const SIMULATIONS: readonly (readonly [name: string, seeds: number, run: Simulation])[] = [
  ...Object.entries(FAULTY_LIMITS).flatMap(
    ([name, limit]) =>
      [
        [`faults, ${name}`, 4, (seed, transcript) => runFaultyWorld(limit, seed, { transcript })],
        [`edits, ${name}`, 1, edits(limit)],
      ] satisfies typeof SIMULATIONS,
  ),
  ['faults, slots', 4, (seed, transcript) => runFaultySlots(seed, { transcript })],
  ['faults, clusters', 4, (seed, transcript) => runFaultyClusters(seed, { transcript })],
  ['outage, light use', 1, outage(RATES['1M tokens/min'], 0.3, 30_000)],
  ['outage, heavy use', 1, outage(RATES['50k tokens/min'], 1, 30_000, { maxWaitMs: 5_000 })],
  ['outage, one a minute', 1, outage({ rule: createRate(1, MINUTE_MS), cost: () => 1 }, 0.02, 90_000)],
  ['outage, Open', 1, outage(RATES['1M tokens/min'], 3, 20_000, { failureMode: 'Open' })],
  ['outage, budget', 1, outage(dollars(50), 0.05, HOUR_MS / 4)],
  ['crowd, denied', 1, crowd(0)],
  ['crowd, held', 1, crowd(1_000)],
  ['many keys', 1, manyKeys],
];

it('seeded simulations reproduce their recorded transcripts', () => {
  const folder = process.env.TRANSCRIPTS;
  if (folder !== undefined) mkdirSync(folder, { recursive: true });
  const rows = SIMULATIONS.flatMap(([name, seeds, run]) =>
    Array.from({ length: seeds }, (_, at) => {
      const [label, transcript] = [`${name}, seed ${at + 1}`, new Transcript()];
      run(at + 1, transcript);
      const { lines, digest } = transcript;
      if (folder !== undefined) writeFileSync(join(folder, `${label}.txt`), `${lines.join('\n')}\n`);
      const allowed = lines.filter((line) => line.includes(' allows ')).length;
      return `${digest}  ${label}: ${lines.length} events, ${allowed} calls allowed\n`;
    }),
  );
  expectGolden(import.meta.url, 'testdata/digests.txt', rows.join(''));
});

/** These never change in the takeover, and would make its transcript hard to read. */
const CONSTANT_FIELDS = [
  ...[
    'rule',
    'rules',
    'bucket',
    'call',
    'agent',
    'agentListed',
    'model',
    'pod',
    'tenant',
    'tool',
    'upstream',
    'user',
  ],
  ...[
    'callerHash',
    'costAmounts',
    'costAt',
    'metering',
    'used',
    'revision',
    'leasesSlots',
    'spreads',
    'persists',
  ],
];

it('a takeover with a disconnected sidecar reproduces its recorded transcript', () => {
  const transcript = new Transcript(CONSTANT_FIELDS);
  const rule = createRate(600, MINUTE_MS, { failureMode: 'Closed' });
  const world = new SharedWorld({ seed: 1, rule, sidecars: 2, transcript });
  const step = (ms: number, event: () => void): void => {
    event();
    world.run(ms);
  };
  const callBoth = (units: number) => (): void => {
    for (const at of [0, 1]) world.call(at, { units });
  };
  step(1_000, callBoth(60));
  step(3_000, callBoth(60));
  step(12_000, () => world.cutOff(1));
  step(1_000, () => world.killOwner());
  step(12_000, () => world.startOwner());
  step(1_000, callBoth(100));
  step(2_000, () => world.heal(1));
  step(1_000, callBoth(30));
  expectGolden(import.meta.url, 'testdata/takeover.txt', `${transcript.lines.join('\n')}\n`);
});
