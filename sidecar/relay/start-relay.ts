// Starts a relay in its pod.

import { isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { RELAY_AUDIENCE } from '../../lib/agent-env/fence.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { createHealthServer } from '../../lib/runtime/health-server.ts';
import { createInstruments } from '../../lib/runtime/instruments.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { proxyFromEnv } from '../../lib/runtime/outbound/egress.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { createTelemetry } from '../../lib/runtime/telemetry.ts';
import { watchFiles } from '../../lib/runtime/watched-files.ts';
import { openServiceAccountTokens } from '../front-ends/gateway/callers/service-account-tokens.ts';
import { toPems } from '../front-ends/gateway/pem-files.ts';
import { RELAY_METRICS } from './relay-metrics.ts';
import { RelayRule } from './relay-rule.ts';
import { RelayServer } from './relay-server.ts';
import type { RelaySettings } from './relay-settings.ts';

export type RunningFenceRelay = {
  readonly port: number;
  readonly healthPort: number;
  close(): Promise<void>;
};

/**
 * Resolves once the relay accepts tunnels. It needs the API server for that, but never an operator.
 * @throws Problem if it cannot read its certificate or the cluster's keys, or cannot listen.
 */
export async function startRelay(
  settings: RelaySettings,
  { env, clock, log }: { readonly env: NodeJS.ProcessEnv; readonly clock: Clock; readonly log: Log },
): Promise<RunningFenceRelay> {
  const closed = new AbortController();
  const watching = { clock, signal: closed.signal, say: (sentence: string) => log.info(sentence) };
  const { namespace, serviceAccount: folder, hosts = '' } = settings;
  const tokens = await openServiceAccountTokens(
    { folder, namespace, audience: RELAY_AUDIENCE, env },
    watching,
    log,
  );
  await tokens.refresh();
  if (!tokens.readiness.ok) throw new Problem('UNAVAILABLE', tokens.readiness.detail);
  const server = new RelayServer({
    tokens,
    rule: new RelayRule(hosts, findClusterAddresses(env)),
    proxy: proxyFromEnv(env),
    clock,
    log,
  });
  const files = ['tls.crt', 'tls.key'].map((name) => join(settings.tls, name));
  await watchFiles(files, (texts) => server.renew(toPems(files, texts)), watching);
  const port = await server.listen(settings.listen);
  const telemetry = createTelemetry(clock);
  createInstruments(RELAY_METRICS, telemetry).connections.observe((set) => set({}, server.connections));
  const health = await createHealthServer({
    ...settings.health,
    readiness: () => [tokens.readiness],
    scrape: () => telemetry.scrape(),
    clock,
    onError: (error) => log.warn('failed to serve a probe', { error }),
  });
  const close = async (): Promise<void> => {
    await server.close(settings.grace);
    closed.abort();
    await health.close(0);
  };
  return { port, healthPort: health.port, close };
}

/** Returns the relay's own addresses, and that of the API server's Service. */
function findClusterAddresses({ KUBERNETES_SERVICE_HOST = '' }: NodeJS.ProcessEnv): string[] {
  const own = Object.values(networkInterfaces()).flatMap((each = []) =>
    each.filter(({ internal }) => !internal),
  );
  return [...own.map(({ address }) => address), KUBERNETES_SERVICE_HOST].filter((each) => isIP(each) !== 0);
}
