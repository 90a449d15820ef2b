// `make repeats`: measures how much of real agents' requests the sidecar recognizes and can skip rescanning. Also
// checks whether the "cache misses" rule reports their conversations, both unchanged and with a broken cache. CLIENT
// selects agents by name prefix. Exits with 1 if a check fails.

import { networkInterfaces } from 'node:os';
import { runToCompletion } from '../../../lib/runtime/slices.ts';
import { runsOf, scanOf } from '../../../sidecar/protocol/json/json-outline.ts';
import { KnownRuns } from '../../../sidecar/protocol/json/known-runs.ts';
import { replay } from './cache-replay.ts';
import { AGENTS, record } from './record.ts';

if (Object.keys(networkInterfaces()).some((name) => name !== 'lo')) {
  console.error(
    'These programs must reach nobody: start them with `make repeats`, where there is loopback alone.',
  );
  process.exit(2);
}

/** The agents reach 83 to 87 %, of a possible 95 %. */
const MIN_RECOGNIZED_SHARE = 0.75;

const percent = (share: number): string => `${(100 * share).toFixed(1)} %`;

const agents = AGENTS.filter(({ name }) => name.startsWith(process.env.CLIENT ?? ''));
const failures = agents.length === 0 ? ['CLIENT matches no agent'] : [];
const rows = [];
const cacheRows = [];
for (const agent of agents) {
  const bodies = await record(agent);
  const known = new KnownRuns();
  for (const body of bodies) runToCompletion(scanOf(body, () => known.within(agent.name)));
  const foundBytes = bodies.flatMap(runsOf).reduce((sum, { run }) => sum + run.bytes, 0);
  const sizes = bodies.map(({ length }) => length);
  const bytes = sizes.reduce((sum, size) => sum + size, 0);
  const largest = Math.max(...sizes);
  if (foundBytes < MIN_RECOGNIZED_SHARE * bytes)
    failures.push(`${agent.name}: less than ${percent(MIN_RECOGNIZED_SHARE)} of its bytes were recognized`);
  rows.push({
    agent: agent.name,
    requests: bodies.length,
    'largest, KB': Math.round(largest / 1_000),
    recognized: percent(foundBytes / bytes),
    'if each byte were read once': percent(1 - largest / bytes),
  });
  for (const hasTimestamp of [false, true]) {
    const { lostShare, ...result } = await replay(agent.path, bodies, hasTimestamp);
    if (hasTimestamp && result.alerts === 0) failures.push(`${agent.name}: a broken cache raised no alert`);
    if (!hasTimestamp && result.alerts > 0) failures.push(`${agent.name}: a working cache raised an alert`);
    cacheRows.push({
      agent: agent.name,
      timestamp: hasTimestamp,
      ...result,
      'spend lost': percent(lostShare),
    });
  }
}
console.table(rows);
console.table(cacheRows);
for (const failure of failures) console.error(`FAILED ${failure}`);
if (failures.length > 0) process.exitCode = 1;
