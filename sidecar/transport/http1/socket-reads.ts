// Reads all sockets into one shared buffer. This bypasses Node's streams, which allocate 64 KiB and a new ArrayBuffer
// for each read.

import { type OnReadOpts, Socket, type SocketConstructorOpts } from 'node:net';

const SHARED = Buffer.allocUnsafeSlow(64 * 1_024);

/**
 * The size of the slab that small reads share. It is smaller than the slabs of `Buffer.allocUnsafe`, because a held
 * call retains its entire slab.
 */
const SLAB_BYTES = 8 * 1_024;

let slab = new ArrayBuffer(SLAB_BYTES);
let slabUsedBytes = 0;

/** Receives a socket's bytes in place of `data` events. It owns the buffers that it receives. */
type OnBytes = (bytes: Buffer) => void;

/** Called after each read. May return a non-empty buffer that the next read fills directly, without a copy. */
type NextRoom = () => Buffer | undefined;

/** Creates the `onread` option of a socket. */
export function createOnReadOptions(onBytes: OnBytes, nextRoom?: NextRoom): OnReadOpts {
  let room: Buffer | undefined;
  const toBuffer = (): Buffer => {
    room = nextRoom?.();
    return room ?? SHARED;
  };
  return {
    buffer: nextRoom === undefined ? SHARED : toBuffer,
    callback: (length) => {
      onBytes(room?.subarray(0, length) ?? copyShared(length));
      return true;
    },
  };
}

/** Returns the socket for a connection. From then on, the socket's bytes are passed to `onBytes`. */
export type OpenSocket = (onBytes: OnBytes, nextRoom?: NextRoom) => Socket;

/**
 * Like `takeOver`, but for a paused connection that has already been read from. `first` must contain exactly the bytes
 * read so far.
 */
export function takeOverAfter(accepted: Socket, first: Buffer): OpenSocket {
  return (onBytes, nextRoom) => {
    queueMicrotask(() => onBytes(first));
    return takeOver(accepted, onBytes, nextRoom);
  };
}

/**
 * Moves an accepted connection to a new socket that reads into the shared buffer. The server must have accepted it with
 * `pauseOnConnect`. Afterwards the server no longer counts the connection.
 */
export function takeOver(accepted: Socket, onBytes: OnBytes, nextRoom?: NextRoom): Socket {
  // Node's server has no `onread` option, so create a new socket from the handle, as the server does internally.
  const owner = accepted as Socket & { _handle: SocketConstructorOpts['handle'] | null };
  const handle = owner._handle ?? undefined;
  owner._handle = null;
  accepted.destroy();
  return new Socket({ handle, onread: createOnReadOptions(onBytes, nextRoom) });
}

function copyShared(length: number): Buffer {
  const bytes = allocate(length);
  SHARED.copy(bytes, 0, 0, length);
  return bytes;
}

function allocate(length: number): Buffer {
  if (length > SLAB_BYTES / 2) return Buffer.allocUnsafeSlow(length);
  if (slabUsedBytes + length > SLAB_BYTES) {
    slab = new ArrayBuffer(SLAB_BYTES);
    slabUsedBytes = 0;
  }
  slabUsedBytes += length;
  return Buffer.from(slab, slabUsedBytes - length, length);
}
