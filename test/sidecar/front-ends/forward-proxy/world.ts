// A sidecar that is a forward proxy. Its next hop is a mock of a corporate proxy, which serves every host itself, so
// that no name is resolved and nothing leaves this machine.

import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, request } from 'node:http';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { onTestFinished, vi } from 'vitest';
import { PROXY_VARIABLES } from '../../../../lib/agent-env/container-variables.ts';
import { type Governed, type GovernedOptions, startGoverned } from '../../governed.ts';

const LOGIN = `Basic ${btoa('corp:p@ss')}`;

/** A request as the next hop received it. */
type Seen = { readonly line: string; readonly headers: IncomingHttpHeaders; readonly body: string };

export type Asked = { method?: string; headers?: Record<string, string>; body?: string };
export type Answer = { status: number | undefined; headers: IncomingHttpHeaders; body: string };

/** The client's side of a tunnel. `head` is the proxy's response. */
export type OpenTunnel = { readonly socket: Socket; readonly head: string };

export type ProxyWorld = Governed & {
  readonly seen: readonly Seen[];
  /** The tunnels that are open at the next hop. Each echoes its bytes. */
  readonly tunnels: ReadonlySet<Socket>;
  ask(url: string, asked?: Asked): Promise<Answer>;
  tunnel(authority: string, fields?: string): Promise<OpenTunnel>;
};

export async function startProxy(
  policies: string,
  options: Partial<GovernedOptions> = {},
): Promise<ProxyWorld> {
  const { port: hop, seen, tunnels } = await startNextHop();
  for (const name of PROXY_VARIABLES)
    vi.stubEnv(name, /^no/i.test(name) ? '127.0.0.1' : `http://corp:p%40ss@127.0.0.1:${hop}`);
  const settings = { forwardProxy: true, grace: 0, ...options.settings };
  const governed = await startGoverned({ policies, ...options, settings }).finally(() => vi.unstubAllEnvs());
  onTestFinished(() => governed.close());
  const { port } = governed.sidecar;
  return {
    ...governed,
    seen,
    tunnels,
    ask: async (path, { body, ...asked } = {}) => {
      const [answer] = await once(request({ host: '127.0.0.1', port, path, ...asked }).end(body), 'response');
      return { status: answer.statusCode, headers: answer.headers, body: await text(answer) };
    },
    tunnel: async (authority, fields = '') => {
      const socket = connect(port, '127.0.0.1').on('error', () => undefined);
      return {
        socket,
        head: await send(socket, `CONNECT ${authority} HTTP/1.1\r\n${fields}\r\n`, '\r\n\r\n'),
      };
    },
  };
}

/** Writes `sent`, then reads until the received data contains `end`. */
export function send(socket: Socket, sent: string, end: string): Promise<string> {
  return new Promise((resolve) => {
    let received = '';
    const read = (bytes: Buffer): void => {
      received += bytes.toString('latin1');
      if (!received.includes(end)) return;
      socket.off('data', read);
      resolve(received);
    };
    socket.on('data', read).write(sent, 'latin1');
  });
}

async function startNextHop() {
  const seen: Seen[] = [];
  const tunnels = new Set<Socket>();
  const server = createServer(async (message, response) => {
    const { method, url, headers } = message;
    const body = await text(message);
    seen.push({ line: `${method} ${url}`, headers, body });
    if (headers['proxy-authorization'] !== LOGIN) response.writeHead(407).end();
    else if (url?.endsWith('/moved')) response.writeHead(302, { location: '/new' }).end();
    else response.writeHead(200, { 'content-type': 'application/json' }).end(RESULT);
  });
  server.on('connect', ({ url, headers }, socket: Socket) => {
    seen.push({ line: `CONNECT ${url}`, headers, body: '' });
    socket.on('error', () => undefined);
    if (headers['proxy-authorization'] !== LOGIN || url?.startsWith('refused.')) {
      socket.end('HTTP/1.1 403 Forbidden\r\n\r\n');
      return;
    }
    tunnels.add(socket.on('close', () => tunnels.delete(socket)));
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    socket.pipe(socket);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return { port: (server.address() as AddressInfo).port, seen, tunnels };
}

/** The MCP result that every host returns. */
export const RESULT = '{"jsonrpc":"2.0","id":1,"result":{"content":[]}}';
