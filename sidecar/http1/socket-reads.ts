// Sockets are read into one buffer, past Node's streams. Those take 64 KiB from the allocator for each read, and a new ArrayBuffer.

import { type OnReadOpts, Socket, type SocketConstructorOpts } from 'node:net';

const SHARED = Buffer.allocUnsafeSlow(64 * 1_024);

/** Small reads share a slab. A call that is held keeps all of it, so it is smaller than those of `Buffer.allocUnsafe`. */
const SLAB_BYTES = 8 * 1_024;

let slab = new ArrayBuffer(SLAB_BYTES);
let slabUsedBytes = 0;

/** The `onread` of a socket. `onBytes` gets bytes of its own, in place of `data` events. */
export function readsFor(onBytes: (bytes: Buffer) => void): OnReadOpts {
  return {
    buffer: SHARED,
    callback: (length) => {
      const bytes = allocate(length);
      SHARED.copy(bytes, 0, 0, length);
      onBytes(bytes);
      return true;
    },
  };
}

/**
 * The connection of a socket that a server has accepted with `pauseOnConnect`, as a new socket that is read in the same way. The
 * server no longer counts it.
 */
export function takeOver(accepted: Socket, onBytes: (bytes: Buffer) => void): Socket {
  // A server of Node takes no `onread`. It makes its own sockets from a handle like this.
  const owner = accepted as Socket & { _handle: SocketConstructorOpts['handle'] | null };
  const handle = owner._handle ?? undefined;
  owner._handle = null;
  accepted.destroy();
  return new Socket({ handle, onread: readsFor(onBytes) });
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
