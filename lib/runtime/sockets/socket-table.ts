// Reads the TCP sockets of a network namespace from /proc/net/tcp and tcp6. Unlike eBPF or traffic redirection, this
// needs no Linux capability, so it works under the restricted Pod Security Standard.

import { createReadStream } from 'node:fs';
import { endianness } from 'node:os';
import { join } from 'node:path';
import { type TcpEndpoint, toPlainAddress } from './endpoint.ts';

export type TcpSocket = {
  /**
   * `open` means that a process owns the socket. `closed` means that only the kernel tracks it, as in TIME_WAIT, and
   * `uid` is meaningless.
   */
  readonly state: 'listening' | 'open' | 'closed';
  readonly local: TcpEndpoint;
  readonly remote: TcpEndpoint;
  readonly uid: number;
  /** The inode, as it appears in the links in /proc/PID/fd. */
  readonly inode: string;
};

/** Selects sockets. Addresses are decoded only for selected sockets. */
export type SocketFilter = (state: TcpSocket['state'], localPort: number, remotePort: number) => boolean;

/**
 * Matches a table row: number, local and remote address, state, queues, timer, retransmissions, uid, probes and inode.
 */
const ROW = /^ *\d+: (\w+):(\w{4}) (\w+):(\w{4}) (\w\w) \S+ \S+ \S+ +(\d+) +\d+ +(\d+) /gm;

const LISTEN = '0A';

/** SYN_SENT, SYN_RECV and CLOSE. An attempt that a firewall drops does not count as a connection. */
const UNCONNECTED: ReadonlySet<string> = new Set(['02', '03', '07']);

/** Maximum bytes parsed per event loop turn. */
const PIECE_BYTES = 16 * 1_024;

/**
 * Reads the sockets that match `isWanted` from the tables in `folder`.
 * @throws Error (as a rejection) from the file system if the tables cannot be read.
 */
export function readSocketTable(folder: string, isWanted: SocketFilter): Promise<readonly TcpSocket[]> {
  return Array.fromAsync(streamSockets(folder, isWanted));
}

/** Like `readSocketTable`, but reads only as far as the caller does. The kernel takes milliseconds for each table. */
export async function* streamSockets(folder: string, isWanted: SocketFilter): AsyncIterable<TcpSocket> {
  yield* readFamily(join(folder, 'tcp'), isWanted);
  try {
    yield* readFamily(join(folder, 'tcp6'), isWanted);
  } catch (error) {
    // The tcp6 table is missing if the kernel has no IPv6 support.
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
}

async function* readFamily(path: string, isWanted: SocketFilter): AsyncIterable<TcpSocket> {
  const addresses = new Map<string, string>();
  const toEndpoint = (hex = '', port: number): TcpEndpoint => {
    const address = addresses.getOrInsertComputed(hex, () => decodeAddress(hex));
    return { address, port };
  };
  for await (const lines of readWholeLines(path)) {
    for (const [, local, localHex = '', remote, remoteHex = '', code = '', uid, inode = ''] of lines.matchAll(
      ROW,
    )) {
      const state = toState(code, inode);
      const [localPort, remotePort] = [Number.parseInt(localHex, 16), Number.parseInt(remoteHex, 16)];
      if (state === undefined || !isWanted(state, localPort, remotePort)) continue;
      const ends = { local: toEndpoint(local, localPort), remote: toEndpoint(remote, remotePort) };
      yield { state, ...ends, uid: Number(uid), inode };
    }
  }
}

async function* readWholeLines(path: string): AsyncIterable<string> {
  let rest = '';
  for await (const piece of createReadStream(path, { encoding: 'latin1', highWaterMark: PIECE_BYTES })) {
    const text = rest + piece;
    const end = text.lastIndexOf('\n') + 1;
    rest = text.slice(end);
    yield text.slice(0, end);
  }
}

function toState(code: string, inode: string): TcpSocket['state'] | undefined {
  if (UNCONNECTED.has(code)) return undefined;
  if (code === LISTEN) return 'listening';
  return inode === '0' ? 'closed' : 'open';
}

/** The kernel prints words of 32 bits in the byte order of the machine. */
function decodeAddress(hex: string): string {
  const bytes = Buffer.from(hex, 'hex');
  if (endianness() === 'LE') bytes.swap32();
  if (bytes.length === 4) return bytes.join('.');
  return toPlainAddress(bytes.toString('hex').replace(/.{4}(?!$)/g, '$&:'));
}
