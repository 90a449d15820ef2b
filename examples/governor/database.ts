// A mock database over HTTP: several workers behind one queue. It records its queries, and has no priorities.

import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { QUERY_MS, WORKERS } from './scenario.ts';

/** A finished query. `isServed`: the caller was still connected when the response was ready. */
export type Query = { readonly cameMs: number; readonly leftMs: number; readonly isServed: boolean };

export type Database = {
  readonly url: string;
  /** The finished queries, in completion order. */
  readonly queries: readonly Query[];
  /** Changes the number of workers. Running queries still finish. */
  setWorkers(workers: number): void;
};

/**
 * The golden ratio conjugate. The fractional parts of its multiples are evenly distributed, and the same in every run.
 */
const GOLDEN = 0.618_034;

/**
 * Starts the database. If a caller disconnects, its queued query is dropped, but its running query keeps the worker.
 * `nowMs` is the clock of the records.
 */
export async function startDatabase(nowMs: () => number): Promise<Database> {
  const queries: Query[] = [];
  const queue = new Set<ServerResponse>();
  const pool = { workers: WORKERS, busy: 0, begun: 0 };
  const work = (): void => {
    for (const response of queue) {
      if (pool.busy >= pool.workers) return;
      queue.delete(response);
      pool.busy += 1;
      pool.begun += 1;
      setTimeout(finish, QUERY_MS * (0.75 + 0.5 * ((pool.begun * GOLDEN) % 1)), response);
    }
  };
  const finish = (response: ServerResponse): void => {
    pool.busy -= 1;
    response.setHeader('content-type', 'application/json').end('{"rows":[]}');
    work();
  };
  const server = createServer({ keepAliveTimeout: 120_000 }, (request, response) => {
    const cameMs = nowMs();
    request.resume();
    response.once('close', () => {
      queue.delete(response);
      queries.push({ cameMs, leftMs: nowMs(), isServed: response.writableEnded });
    });
    queue.add(response);
    work();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo; // The cast is safe: the server listens on TCP.
  return {
    url: `http://127.0.0.1:${port}`,
    queries,
    setWorkers: (workers) => {
      pool.workers = workers;
      work();
    },
  };
}
