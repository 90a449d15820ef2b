// Sidecars with different priorities that call one degraded target.

import type { Priority } from '../../../core/policy/policy.ts';
import { AdaptiveProcess, planOf } from './adaptive-process.ts';
import { createWorld, DROPS, FROM_MS, figuresOf, keepCalling, RATE, specOf } from './scenarios.ts';
import { createServer } from './targets.ts';

/** A sidecar's priority and its agent's demand in calls per second. */
export type Class = readonly [priority: Priority, perS: number];

const TROUBLE_MS = 120_000;

/** Runs the DROPS scenario. `got` is the percentage of each sidecar's calls served while the target was degraded. */
export function runClasses(seed: number, classes: readonly Class[], target = 'latency: {objective: 400ms}') {
  const world = createWorld(seed);
  const { agenda } = world;
  const server = createServer(world, { ...DROPS, workMs: () => 200 });
  const counts = classes.map(([priority, perS]) => {
    const spec = specOf(RATE, target).replace('{', `{priority: ${priority}, `);
    const process = new AdaptiveProcess(world, planOf(spec, 'cluster'));
    const count = { wanted: 0, served: 0 };
    keepCalling(world, perS, () => {
      const isCounted = agenda.nowMs >= FROM_MS && agenda.nowMs < FROM_MS + TROUBLE_MS;
      count.wanted += Number(isCounted);
      process.call({}, server, ({ status }) => {
        count.served += Number(isCounted && status === 200);
      });
    });
    return count;
  });
  agenda.run(FROM_MS + TROUBLE_MS + 30_000);
  return { ...figuresOf(server, DROPS), got: counts.map(({ wanted, served }) => (100 * served) / wanted) };
}
