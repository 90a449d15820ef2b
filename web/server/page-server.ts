// Serves the web UI and its API on a dedicated port.

import type { IncomingMessage } from 'node:http';
import type { Clock } from '../../lib/runtime/clock.ts';
import { closeServer } from '../../lib/runtime/close-server.ts';
import { listen } from '../../lib/runtime/listen.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { createServer } from '../../lib/runtime/node-http.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { writeHostPort } from '../../lib/runtime/setting-parsers.ts';
import { CodeRequired, type PageAccess } from './access.ts';
import { createPageFiles } from './page-files.ts';
import { type PageReply, sendReply, toProblemReply } from './page-reply.ts';
import { PageRoutes, toUnknownRoute } from './page-routes.ts';
import type { PageSource } from './page-source.ts';

const DATA = '/v1/page/';
const REQUEST_MS = 30_000;
const MAX_CONNECTIONS = 1_024;

export type PageServerOptions = {
  readonly host: string;
  /** The port to listen on. 0 picks a free port. */
  readonly port: number;
  readonly source: PageSource;
  readonly access: PageAccess;
  readonly clock: Clock;
  readonly log: Log;
};

export interface PageServer {
  readonly port: number;
  /** Shuts down the server. Never rejects or hangs. */
  close(graceMs: number): Promise<void>;
}

/**
 * Starts the server, and resolves once it is listening.
 *
 * @throws Problem (UNAVAILABLE) if the address is in use or not local.
 */
export async function createPageServer(options: PageServerOptions): Promise<PageServer> {
  const { host, log } = options;
  const [routes, files] = [new PageRoutes(options), createPageFiles(import.meta.url)];
  const reply = async (request: IncomingMessage): Promise<PageReply> => {
    const [, path = '', query = ''] = /^([^?]*)\??(.*)$/s.exec(request.url ?? '') ?? [];
    if (path.startsWith(DATA))
      return routes.reply(request, path.slice(DATA.length), new URLSearchParams(query));
    const file = request.method === 'GET' || request.method === 'HEAD' ? files(path) : undefined;
    if (file === undefined) throw toUnknownRoute();
    return file;
  };
  const toFailure = (error: unknown): PageReply => {
    const { code, meaning, message } = toProblem(error);
    if (code === 'INTERNAL') log.error('failed to handle a web UI request', { error });
    const process = error instanceof CodeRequired ? error.process : undefined;
    return toProblemReply({ status: meaning.httpStatus, detail: message, process });
  };
  const server = createServer(
    { requestTimeout: REQUEST_MS, headersTimeout: REQUEST_MS },
    (request, response) => {
      reply(request)
        .catch(toFailure)
        .then((found) => sendReply(request, response, found))
        .catch(() => response.destroy());
    },
  );
  server.maxConnections = MAX_CONNECTIONS;
  const port = await listen(server, host, options.port).catch((error: NodeJS.ErrnoException) => {
    throw new Problem(
      'UNAVAILABLE',
      `the web UI failed to listen on ${writeHostPort({ host, port: options.port })} (${error.code})`,
      error,
    );
  });
  server.on('error', (error) => log.warn('web UI server error', { error }));
  return { port, close: (graceMs) => closeServer(server, graceMs) };
}
