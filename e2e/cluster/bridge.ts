// Connects a testbed with this machine's loopback, in either direction. A testbed has no route out, so connections pass
// through a Unix socket.

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { suspend } from '../suspend.ts';
import type { Cluster } from './cluster.ts';

/** The address at which testbed pods reach programs that run in the testbed's network. */
export const BRIDGE_HOST = '10.95.0.1';

export type Bridge = {
  /** Keeps connections open but stops forwarding, to simulate dropped packets. */
  cut(): void;
  mend(): void;
  close(): void;
};

/** The end of the bridge that runs in the cluster's network. */
const INSIDE = `
  const [host, port, path] = process.argv.slice(1);
  const forward = (near) => stream.pipeline(near, net.connect(path), near, () => undefined);
  net.createServer({ noDelay: true }, forward).listen(Number(port), host);`;

/** Like INSIDE, for connections into the cluster. */
const INSIDE_TO_SERVICE = `
  const [host, port, path] = process.argv.slice(1);
  const forward = (near) => stream.pipeline(near, net.connect({ host, port, noDelay: true }), near, () => undefined);
  net.createServer(forward).listen(path);`;

/** Forwards the port `from` of BRIDGE_HOST to the port `to` of loopback. */
export async function startBridge(cluster: Cluster, from: number, to: number): Promise<Bridge> {
  const path = join(tmpdir(), `flyball-${randomUUID()}.sock`);
  const outside = createServer((near) => {
    pipeline(near, connect({ host: '127.0.0.1', port: to, noDelay: true }), near, () => undefined);
  }).listen(path);
  const pid = await startInside(cluster, INSIDE, BRIDGE_HOST, String(from), path);
  return {
    cut: () => suspend(pid),
    mend: () => void process.kill(pid, 'SIGCONT'),
    close: () => {
      process.kill(pid, 'SIGKILL');
      outside.close();
    },
  };
}

/** Forwards a free port of loopback to a Service of the cluster, as a load balancer would. */
export async function exposeService(
  cluster: Cluster,
  host: string,
  port: number,
): Promise<{ readonly port: number; close(): void }> {
  const path = join(tmpdir(), `flyball-${randomUUID()}.sock`);
  const pid = await startInside(cluster, INSIDE_TO_SERVICE, host, String(port), path);
  const outside = createServer({ noDelay: true }, (near) => {
    pipeline(near, connect(path), near, () => undefined);
  }).listen(0, '127.0.0.1');
  await once(outside, 'listening');
  return {
    port: (outside.address() as AddressInfo).port, // A TCP server always has a port.
    close: () => {
      process.kill(pid, 'SIGKILL');
      outside.close();
    },
  };
}

/** Starts a script in the network of the cluster, and resolves to its process id. */
async function startInside(cluster: Cluster, script: string, ...args: readonly string[]): Promise<number> {
  const command = [process.execPath, '-e', script, ...args];
  return Number(await cluster.run('sh', ['-c', '"$@" >/dev/null 2>&1 & echo $!', 'sh', ...command]));
}
