// Mock providers under their real host names, with a private CA. They are reached through a corporate proxy, or on port
// 443 in a network namespace. No traffic leaves this machine.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import {
  createServer,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type ServerResponse,
  request as send,
} from 'node:http';
import { createSecureServer } from 'node:http2';
import {
  type AddressInfo,
  connect,
  createServer as createTcpServer,
  type Server,
  type Socket,
} from 'node:net';
import { pipeline } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { createSecureContext, type SecureContext } from 'node:tls';
import { gunzipSync, zstdDecompressSync } from 'node:zlib';
import { createProvider, type ProviderOptions } from '../../../examples/provider/provider.ts';
import { type Certificate, createAuthority } from '../../certificate.ts';
import { MockSockets } from '../../sidecar/front-ends/websocket/mock-sockets.ts';
import { startBedrock } from '../../sidecar/protocol/bedrock/mock/bedrock.ts';
import { REGION } from '../../sidecar/protocol/bedrock/mock/signature.ts';
import { CHATGPT_DOCUMENTS } from './chatgpt.ts';
import { resolveEveryName } from './name-server.ts';

export const BEDROCK = `bedrock-runtime.${REGION}.amazonaws.com`;

/** The certificate covers all of these hosts except the last. */
export const HOSTS = [
  ...[
    'api.openai.com',
    'api.anthropic.com',
    'generativelanguage.googleapis.com',
    'api.groq.com',
    'openrouter.ai',
    'chatgpt.com',
    'dashscope.aliyuncs.com',
    'api.cline.bot',
    'api.cloudflare.com',
    'api.elevenlabs.io',
  ],
  ...['acme.openai.azure.com', 'acme.services.ai.azure.com', 'acme.cognitiveservices.azure.com', BEDROCK],
  ...['gateway.test', 'tools.test', 'other.test', 'impostor.openai.azure.com'],
];

/** Assigned to loopback in a namespace, because OpenClaw rejects private and reserved addresses. */
export const PUBLIC_ADDRESS = '11.0.0.1';

/** The address of hosts that are not in `HOSTS`. At a provider's address, their telemetry would look like a bypass. */
export const UNLISTED_ADDRESS = '11.0.0.9';

/** The certificate also covers these addresses. */
const ADDRESSES = [PUBLIC_ADDRESS, '2001:db8::5'];

const PROXY_LOGIN = `Basic ${btoa('corp:p%ss')}`;

/** Path prefixes that map to the mock's /v1. */
const AS_V1 = /^\/(?:(?:openai|anthropic|api|compatible-mode)\/v1|backend-api\/codex)(?=\/)/;

const DECODERS: Readonly<Record<string, (body: Buffer) => Buffer>> = {
  gzip: gunzipSync,
  zstd: zstdDecompressSync,
};

/** A request as a host received it. `url` is `HOST/PATH?QUERY`, and `body` is decoded. */
export type ReceivedRequest = {
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  body: Buffer;
};

export type InternetOptions = Pick<ProviderOptions, 'script' | 'checksPrefix' | 'behaviour'> & {
  /** True when running in a namespace from `namespace.ts`, where the hosts listen on port 443. */
  readonly isInNamespace?: boolean;
  /** If true, every other host name also resolves inside the namespace, and returns 404. */
  readonly hasEveryHost?: boolean;
  /** The handler for `tools.test`. Replaces the default echo. */
  readonly tools?: (request: IncomingMessage, response: ServerResponse) => void | Promise<void>;
};

export async function startInternet({
  isInNamespace,
  hasEveryHost,
  tools = echo,
  ...options
}: InternetOptions = {}) {
  const sockets = new MockSockets();
  const [provider, bedrock, authority] = await Promise.all([
    createProvider({ ...options, onUpgrade: sockets.onUpgrade }),
    startBedrock(),
    createAuthority(),
  ]);
  const certificate = await authority.issue(
    'hosts',
    `DNS:${HOSTS.slice(0, -1).join(',DNS:')},IP:${ADDRESSES.join(',IP:')}`,
  );
  /** `METHOD HOST/PATH` of each request, and `CONNECT HOST:PORT` of each tunnel. */
  const seen: string[] = [];
  const requests: ReceivedRequest[] = [];
  const certify = async (name: string) => readPair(await authority.issue(name, `DNS:${name}`));
  const hosts = createSecureServer({
    ...readPair(certificate),
    allowHTTP1: true,
    ...(hasEveryHost && {
      SNICallback: (name: string, done: (error: null, context: SecureContext) => void) =>
        void certify(name).then((pair) => done(null, createSecureContext(pair))),
    }),
  });
  const serve = (request: IncomingMessage, response: ServerResponse): void => {
    const host = hostOf(request);
    const path = toMockPath(request);
    const document = CHATGPT_DOCUMENTS[host + path.replace(/\?.*/, '')];
    seen.push(`${request.method} ${host}${request.url}`);
    requests.push(record(request));
    if (host === BEDROCK) bedrock.serve(request, response);
    else if (host === 'tools.test') void tools(request, response);
    else if (document)
      response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(document));
    else if (isAtProvider(host, path)) void relay(provider.url + path, request, response);
    else if (hasEveryHost && host !== 'other.test')
      request.once('end', () => response.writeHead(404).end('{}'));
    else void echo(request, response);
  };
  hosts.on('request', serve as never).on('upgrade', (request: IncomingMessage, socket: Socket) => {
    seen.push(`UPGRADE ${request.headers.host}${request.url}`);
    requests.push(record(request));
    const far = connect(Number(new URL(provider.url).port), '127.0.0.1');
    const lines = Object.entries(request.headers).map(([name, value]) => `${name}: ${value}\r\n`);
    far.write(`GET ${toMockPath(request)} HTTP/1.1\r\n${lines.join('')}\r\n`);
    pipeline(socket, far, socket, () => undefined);
  });
  const proxy = createServer((_, response) => response.end('from the proxy'));
  proxy.on('connect', ({ url, headers }: IncomingMessage, socket: Socket) => {
    seen.push(`CONNECT ${url}`);
    if (headers['proxy-authorization'] !== PROXY_LOGIN) socket.end('HTTP/1.1 407 Sign in\r\n\r\n');
    else socket.write('HTTP/1.1 200 OK\r\n\r\n', () => hosts.emit('connection', socket));
  });
  const unlisted = createTcpServer((socket) => hosts.emit('connection', socket));
  const closers = await Promise.all([
    isInNamespace ? listen(hosts, 443, PUBLIC_ADDRESS) : listen(hosts),
    listen(proxy),
    ...(hasEveryHost ? [listen(unlisted, 443, UNLISTED_ADDRESS), resolveEveryName(UNLISTED_ADDRESS)] : []),
  ]);
  return {
    seen,
    requests,
    sockets,
    provider,
    bedrock,
    port: (hosts.address() as AddressInfo).port,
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

function readPair({ certFile, keyFile }: Certificate) {
  return { cert: readFileSync(certFile), key: readFileSync(keyFile) };
}

function hostOf({ headers }: IncomingMessage): string {
  return String(headers[':authority'] ?? headers.host);
}

function isAtProvider(host: string, path: string): boolean {
  return /\/v1(?:alpha|beta)?\//.test(path) && host !== 'other.test' && HOSTS.includes(host);
}

function toMockPath({ url = '' }: IncomingMessage): string {
  return url.replace(AS_V1, '/v1');
}

function decode({ headers }: IncomingMessage, body: Buffer): Buffer {
  return DECODERS[headers['content-encoding'] ?? '']?.(body) ?? body;
}

/** The body is filled in when it has arrived. */
function record(request: IncomingMessage): ReceivedRequest {
  const { method = '', url, headers } = request;
  const received: ReceivedRequest = { method, url: hostOf(request) + url, headers, body: Buffer.alloc(0) };
  const chunks: Buffer[] = [];
  request.on('data', (chunk: Buffer) => chunks.push(Buffer.from(chunk)));
  request.once('end', () => {
    received.body = decode(request, Buffer.concat(chunks));
  });
  return received;
}

/** The mock provider reads no compressed requests, so the body is decoded here. */
async function relay(url: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const without = (pattern: RegExp, headers: object) =>
    Object.fromEntries(Object.entries(headers).filter(([name]) => !pattern.test(name)));
  const body = await buffer(request).catch(() => undefined);
  if (body === undefined) return;
  const headers = without(
    /^(?::|connection|keep-alive|transfer-|content-(?:length|encoding))/,
    request.headers,
  );
  send(url, { method: request.method, headers, agent: false }, (answer) =>
    answer.pipe(
      response.writeHead(
        answer.statusCode ?? 502,
        without(/^(?:connection|keep-alive|transfer-)/, answer.headers),
      ),
    ),
  )
    .on('error', () => response.destroy())
    .end(decode(request, body));
}

async function echo(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const body = await text(request).catch(() => '');
  response.end(`echo ${request.url} ${body}`.trim());
}
