// CSRF protection: a request that changes something must come from the page itself. Another site can make a browser
// send one, with its cookies.

import type { IncomingMessage } from 'node:http';
import { isMap } from '../../core/common/plain-value.ts';
import { Problem } from '../../runtime/problem.ts';
import type { Body } from './page-input.ts';

const MAX_BODY_BYTES = 64 * 1_024;

/**
 * Throws a Problem (FORBIDDEN) if a browser reports that another origin sent the request. Programs send neither header.
 */
export function checkOrigin({ headers }: IncomingMessage): void {
  const { origin, 'sec-fetch-site': site } = headers;
  const hosts = [headers.host, headers['x-forwarded-host']];
  // Sec-Fetch-Site works behind any proxy, but browsers send it only over HTTPS and to loopback.
  const isOwn = site
    ? site === 'same-origin'
    : origin === undefined || hosts.includes(URL.parse(origin)?.host ?? '');
  if (!isOwn) throw new Problem('FORBIDDEN', 'This request comes from another site: use the page itself.');
}

/** The JSON object of a POST; an empty object for other methods. Rejects with a Problem. */
export async function readBody(request: IncomingMessage): Promise<Body> {
  if (request.method !== 'POST') return {};
  // A form cannot send this type, and a cross-origin script needs a preflight for it.
  if (!/^application\/json\s*(;|$)/i.test(request.headers['content-type'] ?? ''))
    throw new Problem('INVALID', 'Content-Type must be application/json.');
  const text = await readText(request);
  try {
    const data: unknown = JSON.parse(text);
    if (isMap(data)) return data;
  } catch {
    // Its message would quote the body.
  }
  throw new Problem('INVALID', 'The body must be a JSON object.');
}

function readText(request: IncomingMessage): Promise<string> {
  return new Promise((resolve, reject) => {
    const gone = (): void => reject(new Problem('CANCELLED', 'The request has ended before its body.'));
    if (request.destroyed) return gone();
    const chunks: Buffer[] = [];
    let bytes = 0;
    request.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes <= MAX_BODY_BYTES) chunks.push(chunk);
      else reject(new Problem('TOO_LARGE', `The body may have ${MAX_BODY_BYTES} bytes at most.`));
    });
    request.on('end', () => resolve(Buffer.concat(chunks).toString()));
    request.on('error', gone).on('close', gone);
  });
}
