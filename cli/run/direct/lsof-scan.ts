// Scans the sockets of descendant processes with ps and lsof, on a system without /proc, such as macOS.

import { toPlainAddress } from '../../../lib/runtime/sockets/endpoint.ts';
import { LSOF_OPTIONS, outputOf } from '../../../lib/runtime/system-tool.ts';
import type { Connection, SocketScan } from './socket-scan.ts';

/** Longer than on Linux, because each scan starts two programs. */
const PAUSE_MS = 1_000;

/** Avoids file system calls that can block, and prints each socket's pid, command, addresses and state. */
const TCP_FIELDS = ['-b', '-iTCP', '-FpcnT', '-Ts'];

/** Matches `nLOCAL:PORT->REMOTE:PORT` and the state on the next line. A listening socket has no remote end. */
const SOCKET = /^n[^>\n]*:(\d+)(?:->\[?([^\]\n]+)\]?:(\d+))?\nTST=(\w+)/gm;

/** Returns a scan that finds both programs in `path`, by default in the system's folders. */
export function createLsofScan(path?: string): SocketScan {
  return async () => {
    const table = await outputOf('ps', ['-A', '-o', 'pid=', '-o', 'ppid='], path);
    const children = Map.groupBy(table.matchAll(/(\d+) +(\d+)/g), ([, , parent]) => Number(parent));
    // At least ps itself is a child.
    if (!children.has(process.pid)) throw new Error('ps does not list the processes of this run');
    const pids = new Set([process.pid]);
    // The iteration also visits the members that it adds.
    for (const pid of pids) for (const [, child] of children.get(pid) ?? []) pids.add(Number(child));
    pids.delete(process.pid);
    const output = await outputOf('lsof', [LSOF_OPTIONS, ...TCP_FIELDS, '-p', [...pids].join()], path);
    return { connections: parseConnections(output), pauseMs: PAUSE_MS };
  };
}

function parseConnections(output: string): Connection[] {
  const served = new Set(
    [...output.matchAll(SOCKET)].flatMap(([, port, , , state]) => (state === 'LISTEN' ? [port] : [])),
  );
  return output.split(/^p/m).flatMap((fields) => {
    const owner = { pid: Number.parseInt(fields, 10), program: /^c(.+)/m.exec(fields)?.[1] ?? 'unknown' };
    return [...fields.matchAll(SOCKET)].flatMap(([, localPort, address, port, state = '']) =>
      address === undefined || served.has(localPort) || /^(?:SYN_|CLOSED?$)/.test(state)
        ? []
        : { ...owner, remote: { address: toPlainAddress(address), port: Number(port) } },
    );
  });
}
