// An agent that ignores the base URL variables. Each argument is `CLIENT URL`. Prints each result as JSON.

import dns from 'node:dns';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import { rootCertificates } from 'node:tls';
import { Worker } from 'node:worker_threads';

// A call that is not captured must not leave this machine.
const { lookup } = dns;
dns.lookup = ((name: string, ...rest: never[]) => {
  if (!['localhost', '127.0.0.1'].includes(name)) throw new Error(`went past to ${name}`);
  return Reflect.apply(lookup, dns, [name, ...rest]);
}) as typeof lookup;

const MESSAGES = [{ role: 'user' as const, content: 'hello' }];
const headers = {
  'content-type': 'application/json',
  authorization: 'Bearer key',
  'anthropic-version': '2023-06-01',
};

function bodyFor(url: string): string {
  if (url.includes(':generateContent')) return JSON.stringify({ contents: [{ parts: [{ text: 'hello' }] }] });
  const model = url.endsWith('/messages') ? 'claude-sonnet-4-5' : 'gpt-4o-mini';
  return JSON.stringify({ model, max_tokens: 5, messages: MESSAGES });
}

const show = async (response: { status: number; text(): Promise<string> }) =>
  `${response.status} ${await response.text()}`;
const post = (url: string) => ({ method: 'POST', headers, body: bodyFor(url) });

async function viaHttps(url: string, options: object): Promise<string> {
  const [answer] = await once(
    request(url, { method: 'POST', headers, ...options }).end(bodyFor(url)),
    'response',
  );
  return `${answer.statusCode} ${await text(answer)}`;
}

const CLIENTS: Record<string, (url: string) => Promise<string>> = {
  fetch: async (url) => show(await fetch(url, post(url))),
  get: async (url) => show(await fetch(url)),
  ownRoots: (url) => viaHttps(url, { ca: [...rootCertificates] }),
  otherHost: (url) =>
    viaHttps(url, { headers: { ...headers, host: 'other.test' }, servername: new URL(url).host }),
  dots: (url) => viaHttps(url, { path: '/api/../v1/messages' }),
  http2: async (url) => {
    const session = connect(url);
    const stream = session.request({ ':method': 'POST', ':path': new URL(url).pathname, ...headers });
    const [head] = await once(stream.end(bodyFor(url)), 'response');
    return `${head[':status']} ${await text(stream)}`;
  },
  worker: async (url) => {
    const worker = new Worker(import.meta.filename, { argv: [`fetch ${url}`], stdout: true });
    return JSON.parse(await text(worker.stdout))[0];
  },
  proxied: async (url) => {
    const { EnvHttpProxyAgent, fetch } = await import('undici');
    return show(await fetch(url, { ...post(url), dispatcher: new EnvHttpProxyAgent() }));
  },
  socket: async (url) => {
    const socket = new WebSocket(url, { headers });
    await once(socket, 'open');
    socket.send(JSON.stringify({ type: 'response.create', model: 'gpt-5-mini', input: 'Go on.' }));
    return new Promise((resolve) =>
      socket.addEventListener(
        'message',
        ({ data }) => /response\.c(?:ompleted|reate")|"error":\{/.test(data) && resolve(data),
      ),
    );
  },
  bedrock: async (region) => {
    const { BedrockRuntimeClient, ConverseCommand } = await import('@aws-sdk/client-bedrock-runtime');
    const credentials = JSON.parse(process.env.KEYS_IN_CODE ?? 'null') ?? undefined;
    const client = new BedrockRuntimeClient({ region, credentials, maxAttempts: 1 });
    const messages = [{ role: 'user' as const, content: [{ text: 'hello' }] }];
    const input = {
      modelId: 'anthropic.claude-sonnet-4-5-20250929-v1:0',
      messages,
      inferenceConfig: { maxTokens: 999 },
    };
    return JSON.stringify((await client.send(new ConverseCommand(input))).output);
  },
};

const results: string[] = [];
for (const [client = '', url = ''] of process.argv.slice(2).map((step) => step.split(' ')))
  results.push(
    await (CLIENTS[client]?.(url) ?? Promise.reject(client)).catch(
      (error) => `failed: ${error.cause ?? error}`,
    ),
  );
process.stdout.write(JSON.stringify(results), () => process.exit());
