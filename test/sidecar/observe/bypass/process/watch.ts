// A sidecar's bypass watcher that scans on demand.

import { join } from 'node:path';
import { createClock } from '../../../../../lib/runtime/clock.ts';
import { createTelemetry } from '../../../../../lib/runtime/telemetry.ts';
import { createMetrics } from '../../../../../sidecar/call/metrics.ts';
import { BypassWatch } from '../../../../../sidecar/observe/bypass/bypass-watch.ts';
import { toPodRoutes } from '../../../../../sidecar/observe/bypass/destinations.ts';
import { OwnConnections } from '../../../../../sidecar/observe/bypass/own-connections.ts';
import { TrafficRecord } from '../../../../../sidecar/observe/bypass/traffic-record.ts';
import { PROVIDERS } from '../../../../../sidecar/protocol/providers.ts';
import { openUpstreams } from '../../../../../sidecar/upstream/upstream-table.ts';
import { SILENT } from '../../../../silent-log.ts';
import { defaultSettings } from '../../../defaults.ts';

/** Runs a scan and resolves to everything detected so far. */
export type Scan = () => Promise<readonly string[]>;

/** Starts the watcher with `url` as the OpenAI upstream. */
export async function startWatch(url: string, folder: string, ownPort: number): Promise<Scan> {
  const clock = createClock();
  const { upstreams } = openUpstreams(
    defaultSettings(),
    PROVIDERS,
    new Map([['openai', new URL(url)]]),
    console,
  );
  const record = await TrafficRecord.open(join(folder, String(process.pid)), clock, SILENT);
  const watch = new BypassWatch({
    folder: '/proc/net',
    own: new OwnConnections(clock),
    ownPort,
    record,
    clock,
    log: SILENT,
    routes: toPodRoutes([...upstreams.values()], PROVIDERS, undefined),
    metrics: createMetrics(createTelemetry(clock)),
    callers: () => ({ hasCalled: false, excused: [] }),
    report: () => undefined,
  });
  await watch.scan();
  return async () => {
    await watch.scan();
    return record.sightings.map(({ certainty, upstream, address }) => `${certainty} ${upstream} ${address}`);
  };
}
