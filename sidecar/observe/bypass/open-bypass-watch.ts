// Sets up the detection of calls that bypass the sidecar. It runs only in a pod, because elsewhere a connection may
// belong to any program.

import { CLIENTS } from '../../../lib/agent-env/clients.ts';
import { keyMarker } from '../../../lib/agent-env/container-variables.ts';
import { HEALTH_PORT } from '../../../lib/agent-env/ports.ts';
import { CLOSE_GRACE_MS, type ProcessContext } from '../../../lib/runtime/lifecycle.ts';
import { hostAndPortOf } from '../../../lib/runtime/outbound/egress.ts';
import type { HostProgram } from '../../call/host-program.ts';
import type { Metrics } from '../../call/metrics.ts';
import type { ControlPlane } from '../../control/control-plane.ts';
import type { SidecarSettings } from '../../settings/settings.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import { findProxy } from '../../upstream/upstream-table.ts';
import type { BypassWatchOptions } from './bypass-watch.ts';
import { toPodRoutes } from './destinations.ts';
import { OwnConnections } from './own-connections.ts';

/** Options that are available only once the sidecar is listening. */
type Listening = Pick<BypassWatchOptions, 'ownPort'> & {
  /** Whether this process has received any call. */
  readonly hasCalled: () => boolean;
  readonly upstreams: ReadonlyMap<string, Upstream>;
  readonly control: ControlPlane | undefined;
};

export type OpenedBypassWatch = {
  /** Records the `User-Agent` of a request. */
  readonly clientSeen: (userAgent: string | undefined) => void;
  /** In a fenced pod, resolves only once the fence has had time to close. */
  start(listening: Listening): Promise<void>;
};

const CONNECTING = CLIENTS.flatMap(({ userAgent, alsoConnectsTo }) =>
  userAgent && alsoConnectsTo ? { userAgent, alsoConnectsTo } : [],
);

/** Sets up bypass detection, or returns undefined outside a pod. Call it before the process opens any connection. */
export function openBypassWatch(
  settings: Pick<SidecarSettings, 'podState' | 'containers' | 'relay'>,
  { providers, log }: Pick<HostProgram, 'providers' | 'log'>,
  { clock, lifecycle, metrics }: ProcessContext & { readonly metrics: Metrics },
): OpenedBypassWatch | undefined {
  const { podState, relay } = settings;
  if (podState === undefined) return undefined;
  const own = new OwnConnections(clock);
  lifecycle.onStop('own connections', () => own.close(), 0);
  const excused = new Set<string>();
  const clientSeen = (said = ''): void => {
    for (const { userAgent, alsoConnectsTo } of CONNECTING)
      if (userAgent.test(said)) excused.add(alsoConnectsTo);
  };
  const start = async ({ upstreams, control, ownPort, hasCalled }: Listening): Promise<void> => {
    // Loaded lazily to save memory, because these modules are needed only in a pod.
    const { BypassWatch } = await import('./bypass-watch.ts');
    const { TrafficRecord } = await import('./traffic-record.ts');
    const hasKey = (name: string): boolean => keyMarker(name) in process.env;
    const record = await TrafficRecord.open(podState, clock, log);
    const watch = new BypassWatch({
      ownPort,
      folder: '/proc/net',
      own,
      clock,
      log,
      metrics,
      routes: toPodRoutes([...upstreams.values()], providers, findProxy(settings), hasKey),
      record,
      callers: () => ({ hasCalled: hasCalled(), excused: [...excused] }),
      report: (traffic) => control?.traffic.report(traffic),
    });
    lifecycle.onStop('past watch', () => watch.close(), CLOSE_GRACE_MS);
    if (relay !== undefined) {
      const { Canary, probeHealthPort } = await import('./canary.ts');
      const canary = new Canary({
        probe: (silenceMs) => probeHealthPort({ ...hostAndPortOf(relay), port: HEALTH_PORT }, silenceMs),
        clock,
        log,
        onChange: (isOpen) => {
          record.setFenceOpen(isOpen);
          control?.traffic.report(record.traffic);
        },
      });
      lifecycle.onStop('fence canary', () => canary.close(), 0);
      await canary.start();
    }
    watch.start();
  };
  return { clientSeen, start };
}
