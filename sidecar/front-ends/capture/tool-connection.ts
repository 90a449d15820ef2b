// Screens a connection to a tool server, whose address may turn out to be that of a database.
//
// Invariant: no byte from the client reaches the server before the client's first bytes have shown that the connection
// cannot be governed. The server's bytes do reach the client, because in protocols such as MySQL's it speaks first.

import type { Socket } from 'node:net';
import { isHelloComplete } from '../hosts/client-hello.ts';
import { detectProtocol, INITIAL_BYTES_TIMEOUT_MS } from '../hosts/first-bytes.ts';
import { join } from './other-hosts.ts';

export type Screening = {
  /** How long the client may be silent before the server is asked for a greeting. */
  readonly silenceMs: number;
  /** Connects to the real server. */
  dial(signal: AbortSignal): Promise<Socket>;
  /** Whether a connection that begins with this TLS record is governed. HTTP always is. */
  governsTls(hello: Buffer): boolean;
  /** Takes over the paused connection. `bytes` are all that were read from it. */
  govern(bytes: Buffer): void;
  /** Called when the connection is relayed unread. `far` is the connection to the server. */
  onRelay(far: Socket): void;
};

/**
 * How long a silent client is kept if its server is unreachable. An HTTP client can still be served, for example
 * through the user's proxy, but any other would wait in vain for a greeting.
 */
const UNREACHABLE_TIMEOUT_MS = 5_000;

/** Reads the client's first bytes, starting with `early`, and then governs or relays the connection. */
export function screenConnection(near: Socket, early: Buffer, screening: Screening): void {
  let bytes: Buffer = Buffer.alloc(0);
  let greeting: Greeting | undefined;
  const giveUp = (): void => void near.destroy();
  const onSilence = (): void => {
    if (bytes.length > 0 || greeting !== undefined) giveUp();
    else greeting = new Greeting(near.setTimeout(0), screening);
  };
  const onData = (more: Buffer): void => {
    bytes = Buffer.concat([bytes, more]);
    const protocol = detectProtocol(bytes);
    if (protocol === undefined || (protocol === 'tls' && !isHelloComplete(bytes))) {
      near.setTimeout(INITIAL_BYTES_TIMEOUT_MS);
      return;
    }
    near.pause().setTimeout(0).off('data', onData).off('end', giveUp).off('timeout', onSilence);
    const far = greeting?.detach();
    if (protocol === 'http' || (protocol === 'tls' && screening.governsTls(bytes))) {
      far?.destroy();
      screening.govern(bytes);
    } else relay(near, far, bytes, screening);
  };
  near.setTimeout(screening.silenceMs).on('data', onData).on('end', giveUp).on('timeout', onSilence).resume();
  if (early.length > 0) onData(early);
}

function relay(near: Socket, open: Socket | undefined, first: Buffer, { dial, onRelay }: Screening): void {
  const start = (far: Socket): void => {
    onRelay(far);
    join(near, far, first);
  };
  if (open === undefined) {
    const gone = new AbortController();
    near.once('close', () => gone.abort());
    dial(gone.signal).then(start, () => near.destroy());
  } else start(open);
}

/** Connects to the server on behalf of a silent client, and passes on whatever the server sends. */
class Greeting {
  readonly #near: Socket;
  /** Aborted once the client has spoken or left. */
  readonly #waiting = new AbortController();
  /** Set while the connection to the server is open. */
  #far: Socket | undefined;
  readonly #onClientClose = (): void => void this.detach()?.destroy();

  constructor(near: Socket, { dial }: Screening) {
    this.#near = near.once('close', this.#onClientClose);
    dial(this.#waiting.signal).then(
      (far) => this.#pass(far),
      () => this.#onServerGone(false),
    );
  }

  /** Stops passing bytes on. Returns the connection to the server if it is open; the caller then owns it. */
  detach(): Socket | undefined {
    this.#waiting.abort();
    this.#near.off('close', this.#onClientClose);
    return this.#far?.unpipe(this.#near);
  }

  #pass(far: Socket): void {
    if (this.#waiting.signal.aborted) {
      far.destroy();
      return;
    }
    let hasGreeted = false;
    const onGone = (): void => this.#onServerGone(hasGreeted);
    this.#far = far.on('error', onGone).once('end', onGone);
    far.once('data', () => {
      hasGreeted = true;
    });
    far.pipe(this.#near, { end: false });
  }

  #onServerGone(hasGreeted: boolean): void {
    if (this.#waiting.signal.aborted) return;
    this.#far?.destroy();
    this.#far = undefined;
    if (hasGreeted) this.#near.destroySoon();
    else this.#near.setTimeout(UNREACHABLE_TIMEOUT_MS);
  }
}
