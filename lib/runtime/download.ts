// Reads a bounded document from a URL. Not with `fetch`, which takes a sidecar's memory.

import { Agent as HttpAgent, get as httpGet, type IncomingMessage, type RequestOptions } from 'node:http';
import { Agent as HttpsAgent, get as httpsGet } from 'node:https';

/** Follows so many redirects, but none from https to http. `env` has the proxy, in `HTTPS_PROXY` and its like. */
export async function download(
  url: URL,
  options: RequestOptions,
  env: NodeJS.ProcessEnv,
  redirects: number,
): Promise<IncomingMessage> {
  const [get, Agent] = url.protocol === 'https:' ? [httpsGet, HttpsAgent] : [httpGet, HttpAgent];
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    get(url, { ...options, agent: new Agent({ proxyEnv: env }) }, resolve).on('error', reject);
  });
  const { location } = response.headers;
  const next = location === undefined || response.statusCode === 200 ? null : URL.parse(location, url);
  if (next === null || redirects === 0 || !['https:', url.protocol].includes(next.protocol)) return response;
  response.destroy();
  return download(next, options, env, redirects - 1);
}

/** Rejects if the stream has more than `maxBytes`. */
export async function collect(stream: AsyncIterable<Buffer>, maxBytes: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of stream) {
    length += chunk.length;
    if (length > maxBytes) throw new Error(`it is larger than ${maxBytes / 2 ** 20} MiB`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
