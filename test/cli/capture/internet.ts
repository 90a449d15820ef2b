// The providers under their real names, with a CA of their own. They are reached through a company's proxy, or in a
// network namespace at port 443. Nothing leaves this machine.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse, request as send } from 'node:http';
import { createSecureServer } from 'node:http2';
import { type AddressInfo, connect, type Server, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import { text } from 'node:stream/consumers';
import { createProvider, type ProviderOptions } from '../../../examples/provider/provider.ts';
import { createAuthority } from '../../certificate.ts';
import { MockSockets } from '../../sidecar/front-ends/websocket/mock-sockets.ts';
import { startBedrock } from '../../sidecar/protocol/bedrock/mock/bedrock.ts';
import { REGION } from '../../sidecar/protocol/bedrock/mock/signature.ts';

export const BEDROCK = `bedrock-runtime.${REGION}.amazonaws.com`;

/** The certificate has all of these but the last. */
export const HOSTS = [
  ...[
    'api.openai.com',
    'api.anthropic.com',
    'generativelanguage.googleapis.com',
    'api.groq.com',
    'openrouter.ai',
  ],
  ...['acme.openai.azure.com', 'acme.services.ai.azure.com', 'acme.cognitiveservices.azure.com', BEDROCK],
  ...['tools.test', 'other.test', 'impostor.openai.azure.com'],
];

/** Of loopback in a namespace. OpenClaw calls no address that is private or reserved. */
export const PUBLIC_ADDRESS = '11.0.0.1';

const PROXY_LOGIN = `Basic ${btoa('corp:p%ss')}`;

/** Where hosts have the APIs that the mock has below /v1. */
const BEFORE_V1 = /^\/(?:openai|anthropic|api)(?=\/v1\/)/;

export type InternetOptions = Pick<ProviderOptions, 'script' | 'behaviour'> & {
  /** In a namespace of `namespace.ts`, the hosts are at port 443. */
  readonly isInNamespace?: boolean;
  /** Answers for `tools.test`, in place of the echo. */
  readonly tools?: (request: IncomingMessage, response: ServerResponse) => void;
};

export async function startInternet({ isInNamespace, tools = echo, ...options }: InternetOptions = {}) {
  const sockets = new MockSockets();
  const [provider, bedrock, authority] = await Promise.all([
    createProvider({ ...options, onUpgrade: sockets.onUpgrade }),
    startBedrock(),
    createAuthority(),
  ]);
  const { certFile, keyFile } = await authority.issue('hosts', `DNS:${HOSTS.slice(0, -1).join(',DNS:')}`);
  /** `METHOD HOST/PATH` of each request, and `CONNECT HOST:PORT` of each tunnel. */
  const seen: string[] = [];
  const hosts = createSecureServer({
    cert: readFileSync(certFile),
    key: readFileSync(keyFile),
    allowHTTP1: true,
  });
  const serve = (request: IncomingMessage, response: ServerResponse): void => {
    const host = String(request.headers[':authority'] ?? request.headers.host);
    seen.push(`${request.method} ${host}${request.url}`);
    if (host === BEDROCK) bedrock.serve(request, response);
    else if (host === 'tools.test') tools(request, response);
    else if (/\/v1(?:alpha|beta)?\//.test(request.url ?? '') && host !== 'other.test')
      relay(provider.url, request, response);
    else void echo(request, response);
  };
  hosts.on('request', serve as never).on('upgrade', (request: IncomingMessage, socket: Socket) => {
    seen.push(`UPGRADE ${request.headers.host}${request.url}`);
    const far = connect(Number(new URL(provider.url).port), '127.0.0.1');
    const lines = Object.entries(request.headers).map(([name, value]) => `${name}: ${value}\r\n`);
    far.write(`GET ${request.url} HTTP/1.1\r\n${lines.join('')}\r\n`);
    pipeline(socket, far, socket, () => undefined);
  });
  const proxy = createServer((_, response) => response.end('from the proxy'));
  proxy.on('connect', ({ url, headers }: IncomingMessage, socket: Socket) => {
    seen.push(`CONNECT ${url}`);
    if (headers['proxy-authorization'] !== PROXY_LOGIN) socket.end('HTTP/1.1 407 Sign in\r\n\r\n');
    else socket.write('HTTP/1.1 200 OK\r\n\r\n', () => hosts.emit('connection', socket));
  });
  const closers = await Promise.all([
    isInNamespace ? listen(hosts, 443, PUBLIC_ADDRESS) : listen(hosts),
    listen(proxy),
  ]);
  return {
    seen,
    provider,
    bedrock,
    caFile: authority.certFile,
    proxyUrl: `http://corp:p%25ss@127.0.0.1:${(proxy.address() as AddressInfo).port}`,
    close: async (): Promise<void> => {
      for (const close of closers) close();
      authority.remove();
      await Promise.all([provider.close(), bedrock.close()]);
    },
  };
}

/** Resolves to a function that closes the server and its connections. */
async function listen(server: Server, port = 0, address = '127.0.0.1'): Promise<() => void> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => sockets.add(socket.on('error', () => undefined)));
  await once(server.listen(port, address), 'listening');
  return () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
}

function relay(origin: string, request: IncomingMessage, response: ServerResponse): void {
  const endToEnd = (headers: object) =>
    Object.fromEntries(
      Object.entries(headers).filter(([name]) => !/^(?::|connection|keep-alive|transfer-)/.test(name)),
    );
  const options = { method: request.method, headers: endToEnd(request.headers), agent: false };
  const sent = send(origin + request.url?.replace(BEFORE_V1, ''), options, (answer) =>
    answer.pipe(response.writeHead(answer.statusCode ?? 502, endToEnd(answer.headers))),
  );
  request.pipe(sent.on('error', () => response.destroy()));
}

async function echo(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const body = await text(request).catch(() => '');
  response.end(`echo ${request.url} ${body}`.trim());
}
