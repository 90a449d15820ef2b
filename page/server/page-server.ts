// Serves the page and its data on a port of its own.

import type { PageSource } from '../../core/page/page-source.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { Log } from '../../runtime/log.ts';
import { Problem } from '../../runtime/problem.ts';
import type { PageAccess } from './access.ts';

export type PageServerOptions = {
  readonly host: string;
  /** 0 asks the system for a free one. */
  readonly port: number;
  readonly source: PageSource;
  readonly access: PageAccess;
  readonly clock: Clock;
  readonly log: Log;
};

export interface PageServer {
  readonly port: number;
  /** Never rejects, never hangs. */
  close(graceMs: number): Promise<void>;
}

/** Listens before it resolves. Rejects with a Problem (UNAVAILABLE) when the address is taken or not ours. */
export function createPageServer(_options: PageServerOptions): Promise<PageServer> {
  return Promise.reject(new Problem('UNAVAILABLE', 'the page is not served yet'));
}
