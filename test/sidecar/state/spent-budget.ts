// Spends a budget until it denies calls, checked against the tool server's own count.

import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { policyOf } from '../governed.ts';
import type { SidecarProcess } from '../sidecar-process.ts';

/** Calls that the budget allows. */
export const LIMIT = 128;
export const POLICIES = policyOf([
  `{name: month, unit: Requests, budget: {limit: ${LIMIT}, period: Month}, onLimit: {action: Deny}}`,
]);
/** The number of concurrent calls. Those in flight at a crash also count as used. */
export const PARALLEL = 4;

/** A tool server that counts every call that reaches it: the independent meter. */
export class Upstream {
  arrived = 0;
  /** Called with the number of each call: on arrival, and in the middle of its response. */
  onArrival: (count: number) => void = () => undefined;
  onAnswer: (count: number) => void = () => undefined;
  readonly #server: Server = createServer((_, response) => {
    this.arrived += 1;
    this.onArrival(this.arrived);
    response.write('half');
    this.onAnswer(this.arrived);
    response.end('whole');
  });

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`; // A TCP server has an AddressInfo.
  }

  listen(): Promise<void> {
    return new Promise((resolve) => this.#server.listen(0, '127.0.0.1', resolve));
  }

  close(): Promise<void> {
    this.#server.closeAllConnections();
    return new Promise((resolve) => this.#server.close(() => resolve()));
  }
}

/** Calls until a call is denied or the sidecar is gone; `answered` is called after each response. */
export async function drain(
  sidecar: SidecarProcess,
  answered: () => void = () => undefined,
): Promise<'refused' | 'gone'> {
  let end: 'refused' | 'gone' | undefined;
  const work = async (): Promise<void> => {
    while (end === undefined) {
      try {
        const response = await fetch(`${sidecar.url}/upstream/tool/run`, { method: 'POST' });
        await response.text();
        if (response.status === 429) end ??= 'refused';
        else answered();
      } catch {
        end = 'gone';
      }
    }
  };
  await Promise.all(Array.from({ length: PARALLEL }, work));
  return end ?? 'gone';
}
