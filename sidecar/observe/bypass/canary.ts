// Tests whether the network enforces the pod's fence. The relay serves a port that the fence does not allow, so any
// response from that port shows that the pod has another way out.

import { connect } from 'node:net';
import type { Clock, Timer } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import type { HostAndPort } from '../../../lib/runtime/outbound/egress.ts';
import { sleep } from '../../../lib/runtime/wait.ts';

const PROBE_MS = 10_000;

/** A fence drops packets, so only silence shows that it holds. The first wait delays the start of the pod. */
const SILENCE_MS = { first: 500, later: 3_000 };

/** Network plugins apply policies a moment after a pod has started. The agent waits this long for them. */
const CLOSING_MS = 10_000;
const CLOSING_PROBE_MS = 250;

const OPEN =
  'the fence is open: the pod reached a port that its NetworkPolicy forbids; run kubectl flyball doctor for the cause';

export type CanaryOptions = {
  /** Resolves to whether the forbidden port responds. */
  probe(silenceMs: number): Promise<boolean>;
  readonly clock: Clock;
  readonly log: Pick<Log, 'info' | 'warn'>;
  /** Called with the first result, and whenever it changes. */
  onChange(isOpen: boolean): void;
};

export class Canary {
  readonly #options: CanaryOptions;
  #isOpen: boolean | undefined;
  #timer: Timer | undefined;

  constructor(options: CanaryOptions) {
    this.#options = options;
  }

  /** Resolves once the fence holds, or has stayed open for CLOSING_MS. It then probes periodically until `close`. */
  async start(): Promise<void> {
    const { probe, clock } = this.#options;
    const endMs = clock.nowMs() + CLOSING_MS;
    let isOpen = await probe(SILENCE_MS.first);
    while (isOpen && clock.nowMs() < endMs) {
      await sleep(clock, CLOSING_PROBE_MS);
      isOpen = await probe(SILENCE_MS.first);
    }
    this.#record(isOpen);
    this.#timer = clock.every(
      PROBE_MS,
      () => void probe(SILENCE_MS.later).then((result) => this.#record(result)),
    );
  }

  close(): void {
    this.#timer?.cancel();
  }

  #record(isOpen: boolean): void {
    const { log, onChange } = this.#options;
    if (isOpen === this.#isOpen) return;
    this.#isOpen = isOpen;
    if (isOpen) log.warn(OPEN);
    else log.info('the fence holds');
    onChange(isOpen);
  }
}

/**
 * Resolves to whether the health port at this address responds. A connection alone proves nothing, because a mesh's
 * proxy in the pod accepts every connection. Never rejects.
 */
export function probeHealthPort(address: HostAndPort, silenceMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ ...address, timeout: silenceMs }).unref();
    socket.write('GET /healthz HTTP/1.0\r\n\r\n');
    socket.on('timeout', () => socket.destroy()).on('error', () => undefined);
    socket.once('close', () => resolve(false));
    socket.once('data', (bytes: Buffer) => {
      resolve(bytes.toString('latin1').startsWith('HTTP/1.1 200 '));
      socket.destroy();
    });
  });
}
