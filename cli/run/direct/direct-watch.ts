// Detects direct connections from a run's processes that bypass the sidecar. Pods use sidecar/observe/bypass/ instead.

import { type NamedUpstreams, providersBeside } from '../../../lib/agent-env/base-urls.ts';
import { clientOfWord } from '../../../lib/agent-env/clients.ts';
import { createClock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { isLoopback } from '../../../lib/runtime/loopback.ts';
import { AddressMatcher, SYSTEM_NAMES } from '../../../sidecar/observe/bypass/address-matcher.ts';
import type { ConfiguredUpstream, Destination } from '../../../sidecar/observe/bypass/destinations.ts';
import { PROVIDERS } from '../../../sidecar/protocol/providers.ts';
import type { CaptureMode } from '../../capture/capture-setting.ts';
import type { ContactedHosts } from '../observe/contacted-hosts.ts';
import type { Connection, SocketScan } from './socket-scan.ts';
import { toWatched } from './watched-hosts.ts';

const DIRECT =
  'a program connected directly to an address of this upstream, bypassing all limits: if it calls models there, configure it to use the base URL';

const RETRY_MS = 1_000;

type DirectWatchOptions = {
  readonly scan: SocketScan;
  readonly destinations: readonly Destination[];
  readonly capture: CaptureMode;
  readonly hosts: Pick<ContactedHosts, 'seen' | 'isReported'>;
  readonly log: Pick<Log, 'warn'>;
};

/** Starts {@link watchDirectCalls} on this platform, for a sidecar's upstreams, of which the user has `named` some. */
export async function watchRun(
  upstreams: readonly ConfiguredUpstream[],
  named: NamedUpstreams | undefined,
  options: Omit<DirectWatchOptions, 'scan' | 'destinations'>,
): ReturnType<typeof watchDirectCalls> {
  const destinations = toWatched(upstreams, providersBeside(PROVIDERS, named), process.env);
  return watchDirectCalls({ ...options, destinations, scan: await openSocketScan(process.platform) });
}

/** Loads the scan for a platform. */
export async function openSocketScan(platform: NodeJS.Platform): Promise<SocketScan> {
  return platform === 'linux'
    ? (await import('./proc-scan.ts')).createProcScan('/proc', createClock())
    : (await import('./lsof-scan.ts')).createLsofScan();
}

/**
 * Watches for direct connections, and reports them to `hosts`. It warns once for each upstream that is bypassed, and
 * once if a scan fails. After the first scan, it resolves to a function that ends the watch. That function resolves to
 * the cause of the first failure, if there was one.
 */
export async function watchDirectCalls(
  options: DirectWatchOptions,
): Promise<() => Promise<string | undefined>> {
  const { scan, log } = options;
  const report = createReporter(options);
  let failure: string | undefined;
  let timer: NodeJS.Timeout | undefined;
  const scanAndReport = async (): Promise<void> => {
    // Try twice, because Ctrl-C in the terminal also ends a running lsof.
    const found = await scan()
      .catch(scan)
      .catch((error: Error) => error);
    if (!(found instanceof Error)) await report(found.connections);
    else if (failure === undefined) {
      failure = found.message;
      log.warn('failed to scan for direct connections, so bypasses may go unreported', { error: found });
    }
    const next = (): void => {
      running = scanAndReport();
    };
    timer = setTimeout(next, found instanceof Error ? RETRY_MS : found.pauseMs).unref();
  };
  let running = scanAndReport();
  await running;
  return async () => {
    // A connection that was already seen may still be waiting for its DNS lookup.
    await running;
    clearTimeout(timer);
    return failure;
  };
}

function createReporter({
  destinations,
  capture,
  hosts,
  log,
}: DirectWatchOptions): (connections: readonly Connection[]) => Promise<void> {
  const warning = capture === 'all' ? DIRECT : `${DIRECT}, or use --capture all`;
  const ports = new Set(destinations.map(({ port }) => port));
  const warned = new Set<string>();
  // Created lazily to save memory, since most runs never need it.
  let matcher: AddressMatcher | undefined;
  const report = async ({ program, remote }: Connection): Promise<void> => {
    const sighting = { host: remote.address, port: remote.port, program };
    hosts.seen(sighting);
    if (!ports.has(remote.port)) return;
    matcher ??= new AddressMatcher(destinations, SYSTEM_NAMES, createClock());
    const [match] = await matcher.judge([remote]);
    if (match === undefined || clientOfWord(program)?.alsoConnectsTo === match.upstream) return;
    const { upstream, address } = match;
    hosts.seen({ ...sighting, bypass: { upstream, warning } });
    if (!warned.has(upstream)) log.warn(warning, { name: program, upstream, address });
    warned.add(upstream);
  };
  return async (connections) => {
    const direct = connections
      .filter(({ remote }) => ports.has(remote.port) || !isLoopback(remote.address))
      // The hooks are more precise, because they see the host name, whereas many hosts may share an address.
      .filter(({ pid, remote }) => !hosts.isReported(pid, remote.address));
    // The matcher resolves the names for one port at a time.
    for (const atPort of Map.groupBy(direct, ({ remote }) => remote.port).values())
      await Promise.all(atPort.map(report));
  };
}
