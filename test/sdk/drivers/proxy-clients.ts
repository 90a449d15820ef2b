// Runs under `flyball run --forward-proxy`, in a network namespace where it serves every host. It calls these hosts
// with real clients, and prints as JSON what each of them showed.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, get, type RequestListener } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { text } from 'node:stream/consumers';
import { inspect } from 'node:util';
import { ProxyAgent, fetch as tunnellingFetch } from 'undici';

const [python = '', certFile = '', keyFile = '', ...urls] = process.argv.slice(2);

const hello: RequestListener = (_, response) => response.end('hello');
const tls = { cert: readFileSync(certFile), key: readFileSync(keyFile) };
await once(createServer(hello).listen(80).unref(), 'listening');
await once(createTlsServer(tls, hello).listen(443).unref(), 'listening');

const run = (program: string, ...words: string[]): Promise<string> =>
  new Promise((resolve) => execFile(program, words, (_, out, err) => resolve(out + err)));

const shown = (answer: Promise<{ status: number; text(): Promise<string> }>): Promise<string> =>
  answer.then(
    async (response) => `${response.status} ${await response.text()}`,
    (error: unknown) => inspect(error, { depth: 4 }),
  );

/** Like `fetch` in Node 22 and 24, this agent also tunnels plain HTTP. */
const dispatcher = new ProxyAgent({ uri: process.env.HTTP_PROXY ?? '', proxyTunnel: true });

const CLIENTS: Record<string, (url: string) => Promise<string>> = {
  curl: (url) => run('curl', '-sS', url),
  fetch: (url) => shown(fetch(url)),
  tunnellingFetch: (url) => shown(tunnellingFetch(url, { dispatcher })),
  // Some libraries, such as axios, leave TLS to the proxy.
  absolute: async (path) =>
    text((await once(get(process.env.HTTP_PROXY ?? '', { path, agent: false }), 'response'))[0]),
  httpx: (url) => run(python, '-c', `import httpx; r = httpx.get("${url}"); print(r.status_code, r.text)`),
  urllib: (url) => run(python, '-c', `import urllib.request as u; print(u.urlopen("${url}").read())`),
};

const seen: Record<string, string[]> = {};
for (const [name, call] of Object.entries(CLIENTS)) seen[name] = await Promise.all(urls.map(call));
process.stdout.write(JSON.stringify(seen), () => process.exit());
