// A process with part of a simulated fleet. It replies to each command of its parent (generators.ts) with its counts.
// Arguments: the prefix of its agents' names, and the addresses of the replicas.

import { SIDECAR_TUNING } from '../../core/lease/sidecar/tuning.ts';
import { DEFAULT_HOLD } from '../../sidecar/call/deadline.ts';
import { ChurningFleet } from '../churning-fleet.ts';
import { useRawStreams } from './raw-stream.ts';

export type Command =
  | { readonly kind: 'start'; readonly count: number }
  /** `callsPerSecond` is per sidecar, and `replacedPerSecond` for this process. */
  | { readonly kind: 'run'; readonly callsPerSecond: number; readonly replacedPerSecond: number }
  | { readonly kind: 'count' }
  | { readonly kind: 'close' };

const CALL_MS = 1_000;

// At the default interval, the timers of 10,000 sidecars alone would take a core.
SIDECAR_TUNING.tickMs = 1_000;

useRawStreams();
// Every lost connection creates errors, and nothing reads their stack traces.
Error.stackTraceLimit = 0;

const [name = '', ...addresses] = process.argv.slice(2);
const fleet = new ChurningFleet(name, addresses);

process.on('disconnect', () => process.exit(1));
process.on('message', async (command: Command) => {
  if (command.kind === 'start') await fleet.start(command.count);
  else if (command.kind === 'close') await fleet.close();
  else if (command.kind === 'run')
    fleet.run(
      { callsPerSecond: command.callsPerSecond, lastsMs: CALL_MS, hold: DEFAULT_HOLD, next: () => ({}) },
      command.replacedPerSecond,
    );
  process.send?.(fleet.counts);
});
