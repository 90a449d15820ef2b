// Lets the pods of a testbed reach a port on this machine's loopback. A testbed has no route out, so connections pass
// through a Unix socket.

import { randomUUID } from 'node:crypto';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import type { Cluster } from './cluster.ts';

/** Where the pods of a testbed reach programs that run in its network. */
export const BRIDGE_HOST = '10.95.0.1';

export type Bridge = {
  /** Connections stay open and carry nothing, as when packets are dropped. */
  cut(): void;
  mend(): void;
  close(): void;
};

/** The end in the network of the cluster. */
const INSIDE = `
  const [host, port, path] = process.argv.slice(1);
  const forward = (near) => stream.pipeline(near, net.connect(path), near, () => undefined);
  net.createServer({ noDelay: true }, forward).listen(Number(port), host);`;

/** Forwards the port `from` of BRIDGE_HOST to the port `to` of loopback. */
export async function startBridge(cluster: Cluster, from: number, to: number): Promise<Bridge> {
  const path = join(tmpdir(), `flyball-${randomUUID()}.sock`);
  const outside = createServer((near) => {
    pipeline(near, connect({ host: '127.0.0.1', port: to, noDelay: true }), near, () => undefined);
  }).listen(path);
  const inside = [process.execPath, '-e', INSIDE, BRIDGE_HOST, String(from), path];
  const pid = Number(await cluster.run('sh', ['-c', '"$@" >/dev/null 2>&1 & echo $!', 'sh', ...inside]));
  return {
    cut: () => void process.kill(pid, 'SIGSTOP'),
    mend: () => void process.kill(pid, 'SIGCONT'),
    close: () => {
      process.kill(pid, 'SIGKILL');
      outside.close();
    },
  };
}
