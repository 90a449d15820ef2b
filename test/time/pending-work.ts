// Tracks the work of this process that will continue without any input: in the kernel, in the thread pool, in a worker
// thread or in a child process. Node has no API for that, so this file reads the resources that async hooks receive.
// virtual-time.test.ts has a case for each kind, which fails if Node changes one.

import { type AsyncHook, createHook } from 'node:async_hooks';

/** The fields that are read. Each type of resource has only some of them. */
type Resource = {
  readonly fd: number;
  readonly pid?: number;
  readonly bytesRead: number;
  readonly bytesWritten: number;
  readonly buffer?: Buffer | null;
  readonly ondone?: unknown;
  readonly _idleTimeout: number;
  readonly _destroyed: boolean;
  hasRef(): boolean | undefined;
  getsockname(out: { port?: number }): number;
  getpeername(out: { port?: number }): number;
};

/** Libraries use timers up to this length to yield, not to wait. */
const YIELD_MS = 50;

/** Operations that end with their only callback, and whether one has really begun. */
const OPERATIONS: readonly (readonly [RegExp, (resource: Resource) => boolean])[] = [
  [/^(FSREQ|FILEHANDLECLOSEREQ|GET\w+REQWRAP|\w+CONNECTWRAP)/, () => true],
  [/^PROCESSWRAP$/, ({ pid }) => pid !== undefined],
  [/^(?!HTTP)\w+REQUEST$/, ({ ondone }) => ondone !== undefined],
  [/^Timeout$/, (timer) => !timer._destroyed && timer._idleTimeout <= YIELD_MS],
];

/** These callbacks either follow another one, or belong to the probe of `IdleDetector`. */
const UNCOUNTED: ReadonlySet<string> = new Set(['TickObject', 'Microtask', 'UDPWRAP', 'UDPSENDWRAP']);

/** Sees the work that begins between its construction and `close`. */
export class PendingWork {
  /** How many resources were created, plus how many callbacks ran. */
  events = 0;
  readonly #hook: AsyncHook;
  readonly #uncounted = new Map<number, string>();
  readonly #operations = new Map<number, () => boolean>();
  readonly #workers = new Set<Resource>();
  readonly #compressors = new Map<number, Resource>();
  readonly #sockets = new Map<Resource, { port?: number | undefined; peerPort?: number | undefined }>();
  readonly #webCrypto = new Set<Promise<unknown>>();

  constructor() {
    this.#hook = createHook({
      trackPromises: false,
      init: (id, type, _, resource) => this.#created(id, type, resource as Resource),
      before: (id) => this.#called(id),
    }).enable();
    this.#watchWebCrypto();
  }

  /** Whether an operation is running that will certainly end with a callback. */
  get isRunning(): boolean {
    for (const [id, hasBegun] of this.#operations) if (!hasBegun()) this.#operations.delete(id);
    return (
      this.#operations.size + this.#webCrypto.size > 0 || [...this.#workers].some((each) => each.hasRef())
    );
  }

  /** Changes whenever a socket reads, writes or closes. */
  get traffic(): string {
    let bytes = 0;
    for (const socket of this.#sockets.keys()) {
      if (socket.fd >= 0) bytes += socket.bytesRead + socket.bytesWritten;
      // A socket has no descriptor either while its host name is looked up.
      else if (!this.isRunning) this.#sockets.delete(socket);
    }
    return `${this.#sockets.size} ${bytes}`;
  }

  /**
   * Describes each stream whose data has not arrived yet. The description changes while the data moves. It may never
   * arrive, if the reader has paused.
   */
  get transfers(): string[] {
    const ends = new Map<string, Resource>();
    for (const [socket, ports] of this.#sockets) {
      ports.peerPort ??= portOf(socket, 'getpeername');
      if (ports.peerPort === undefined) continue;
      ports.port ??= portOf(socket, 'getsockname');
      if (socket.fd >= 0) ends.set(`${ports.port}>${ports.peerPort}`, socket);
    }
    const transfers = [...this.#compressors].flatMap(([id, { buffer }]) => (buffer ? [`zlib ${id}`] : []));
    for (const [socket, { port, peerPort }] of this.#sockets) {
      const peer = ends.get(`${peerPort}>${port}`);
      if (socket.fd >= 0 && peer !== undefined && peer.bytesRead < socket.bytesWritten)
        transfers.push(`${port}>${peerPort} ${peer.bytesRead}`);
    }
    return transfers;
  }

  close(): void {
    this.#hook.disable();
    for (const name of Object.keys(crypto.subtle)) Reflect.deleteProperty(crypto.subtle, name);
  }

  #created(id: number, type: string, resource: Resource): void {
    if (UNCOUNTED.has(type)) {
      this.#uncounted.set(id, type);
      return;
    }
    this.events += 1;
    if (type === 'Immediate') return;
    if (type === 'TCPWRAP') this.#sockets.set(resource, {});
    else if (type === 'WORKER') this.#workers.add(resource);
    else if (type === 'ZLIB') this.#compressors.set(id, resource);
    else
      for (const [types, hasBegun] of OPERATIONS)
        if (types.test(type)) this.#operations.set(id, () => hasBegun(resource));
  }

  #called(id: number): void {
    const type = this.#uncounted.get(id);
    if (type === undefined) this.events += 1;
    else if (type !== 'UDPWRAP') this.#uncounted.delete(id);
    this.#operations.delete(id);
  }

  /** The resource of a Web Crypto operation looks like that of a synchronous one, so its promise is tracked instead. */
  #watchWebCrypto(): void {
    for (const [name, method] of Object.entries<(...args: unknown[]) => Promise<unknown>>(
      Object.getPrototypeOf(crypto.subtle),
    ))
      Reflect.set(crypto.subtle, name, (...args: unknown[]) => {
        const result = method.apply(crypto.subtle, args);
        this.#webCrypto.add(result);
        return result.finally(() => this.#webCrypto.delete(result));
      });
  }
}

function portOf(socket: Resource, read: 'getsockname' | 'getpeername'): number | undefined {
  const address: { port?: number } = {};
  if (socket.fd >= 0) socket[read](address);
  return address.port;
}
