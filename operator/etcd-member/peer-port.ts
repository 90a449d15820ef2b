// `GET /members` on etcd's peer port. Unlike the client port, it responds even without a quorum.

import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { createServer, get } from 'node:https';
import type { Duplex } from 'node:stream';
import { json } from 'node:stream/consumers';
import { mapOf } from '../../core/common/plain-value.ts';
import { listen } from '../../runtime/listen.ts';

/** In PEM. */
export type PeerTls = { readonly ca: Buffer; readonly cert: Buffer; readonly key: Buffer };

const TIMEOUT_MS = 3_000;

/**
 * The client URLs of all members that have ever run, as this peer knows them; none if it has no data. Rejects if the
 * peer does not respond.
 */
export async function readPeerMembers(peer: string, tls: PeerTls): Promise<readonly string[]> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const request = get(new URL('/members', peer), { ...tls, agent: false, signal });
  // A later error also ends the response, and is reported there.
  request.on('error', () => undefined);
  const [response] = (await once(request, 'response')) as [IncomingMessage]; // As node:http documents it.
  const members = await json(response);
  if (!Array.isArray(members)) throw new Error('the answer is no list of members');
  return members.flatMap((member) => [mapOf(member).clientURLs ?? []].flat().map(String));
}

/** Reports to peers that this member has no data. Resolves to a function that stops the server. */
export async function answerAsEmpty({ hostname, port }: URL, tls: PeerTls): Promise<() => Promise<void>> {
  const server = createServer({ ...tls, requestCert: true }, ({ url }, response) =>
    url === '/members' ? response.end('[]') : response.writeHead(503).end(),
  );
  // Running peers connect all the time, and `close` would wait forever for a socket that is in its handshake.
  const sockets = new Set<Duplex>();
  server.on('connection', (socket) => sockets.add(socket.once('close', () => sockets.delete(socket))));
  // To etcd, 0.0.0.0 is every address of both families.
  await listen(server, hostname === '0.0.0.0' ? '*' : hostname.replace(/^\[|\]$/g, ''), Number(port));
  return async () => {
    const closed = once(server.close(), 'close');
    for (const socket of sockets) socket.destroy();
    await closed;
  };
}
