// Lists TCP sockets with lsof, on a system without /proc, such as macOS.

import { LSOF_OPTIONS, outputOf } from '../system-tool.ts';
import { type TcpEndpoint, toPlainAddress } from './endpoint.ts';
import type { TcpSocket } from './socket-table.ts';

/** A socket that a process has open, and the account that it belongs to. */
export type OwnedSocket = Pick<TcpSocket, 'local' | 'remote' | 'uid'>;

/**
 * Lists the connected sockets. Unless it runs as root, lsof sees only those of this account.
 * @throws Error (as a rejection) if lsof fails.
 */
export async function* streamLsofSockets(): AsyncIterable<OwnedSocket> {
  const output = await outputOf('lsof', [LSOF_OPTIONS, '-b', '-iTCP', '-Fun']);
  let uid = Number.NaN;
  // Each line is one field. The account of a process comes before the names of its sockets.
  for (const line of output.split('\n')) {
    if (line.startsWith('u')) uid = Number(line.slice(1));
    const [, local, remote] = /^n(.+)->(.+)$/.exec(line) ?? [];
    if (local && remote) yield { local: toEndpoint(local), remote: toEndpoint(remote), uid };
  }
}

function toEndpoint(text: string): TcpEndpoint {
  const at = text.lastIndexOf(':');
  return {
    address: toPlainAddress(text.slice(0, at).replace(/^\[|\]$/g, '')),
    port: Number(text.slice(at + 1)),
  };
}
