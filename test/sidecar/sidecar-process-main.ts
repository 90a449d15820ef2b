// The entry point of the process that sidecar-process.ts starts.

import { createPolicyDirectory } from '../../cli/policy/policy-directory.ts';
import { createClock } from '../../lib/runtime/clock.ts';
import { createLineWriter } from '../../lib/runtime/line-writer.ts';
import { createLog } from '../../lib/runtime/log.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { startSidecar } from '../../sidecar/start/sidecar.ts';
import { defaultSettings, WORKLOAD } from './defaults.ts';
import type { FromProcess, ProcessPlan } from './sidecar-process.ts';
import { armCrash } from './state/crash-points.ts';

const plan = JSON.parse(process.argv[2] ?? '') as ProcessPlan; // Written by startSidecarProcess.

if (plan.crash !== undefined) armCrash(plan.crash);

const sidecar = await startSidecar(
  { ...defaultSettings(), port: 0, healthPort: 0, ...plan.settings },
  {
    clock: createClock(),
    version: '0.0.0',
    source: createPolicyDirectory(plan.policyFile),
    workload: { ...WORKLOAD, pod: plan.settings.pod ?? WORKLOAD.pod },
    log: createLog({
      process: 'sidecar',
      level: 'warn',
      writer: createLineWriter({ to: 2, bufferBytes: 0, flushMs: 0 }),
    }),
    providers: PROVIDERS,
    upstreams: new Map(Object.entries(plan.upstreams).map(([name, url]) => [name, new URL(url)])),
    onEvent: () => undefined,
  },
);

function say(message: FromProcess): void {
  process.send?.(message);
}

process.on('message', () => {
  const { user, system } = process.cpuUsage();
  globalThis.gc?.();
  const { heapUsed, rss } = process.memoryUsage();
  const use = {
    cpuMicros: user + system,
    heapBytes: heapUsed,
    residentBytes: rss,
    peakResidentBytes: process.resourceUsage().maxRSS * 1_024,
  };
  say({ kind: 'use', use });
});
process.once('SIGTERM', async () => {
  await sidecar.close();
  process.disconnect?.();
});
process.once('disconnect', () => process.exit());

say({ kind: 'listening', port: sidecar.port, healthPort: sidecar.healthPort });
