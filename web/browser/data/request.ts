// Requests to the web UI server. URLs are relative, so the UI works under any proxy path prefix.

import type { ProblemReply } from '../../../core/page/page-api.ts';

const TIMEOUT_MS = 30_000;
const NO_RESPONSE = 'Flyball is not responding. Check that it is still running.';

/** `status` is 0 if no response was received. `detail` is a sentence for the user. */
export type FetchFailure = { readonly kind: 'failed' } & ProblemReply;
export type FetchResult<Value> =
  | { readonly kind: 'value'; readonly value: Value; readonly etag: string }
  | FetchFailure;

/** A request that changes something. */
export type WriteRequest = {
  readonly method: 'POST' | 'DELETE';
  readonly path: string;
  readonly body?: object;
};

/** Builds the URL of a route, with the browser's time zone and all non-empty parameters. */
export function toUrl(path: string, parameters: Readonly<Record<string, string>> = {}): string {
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
  const given = Object.entries({ ...parameters, timeZone }).filter(([, value]) => value !== '');
  return `v1/page/${path}?${new URLSearchParams(given)}`;
}

/** Reads a URL. Returns `known` again if the server responds with 304. Never rejects. */
export function read<Value>(url: string, known?: FetchResult<Value>): Promise<FetchResult<Value>> {
  const isKnown = known?.kind === 'value' && known.etag !== '';
  return request(url, { headers: isKnown ? { 'if-none-match': known.etag } : {} }, known);
}

/** Sends a change. `code` is the confirmation code, if one is needed. Never rejects. */
export function send<Value>({ method, path, body }: WriteRequest, code = ''): Promise<FetchResult<Value>> {
  // fetch throws unless the header is a byte string without control characters.
  const bytes = new TextEncoder().encode(code.replace(/\p{Cc}/gu, ''));
  const proof =
    code === '' ? {} : { 'flyball-code': Array.from(bytes, (byte) => String.fromCharCode(byte)).join('') };
  const headers = { 'content-type': 'application/json', ...proof };
  return request(toUrl(path), { method, headers, body: body ? JSON.stringify(body) : null });
}

async function request<Value>(
  url: string,
  init: RequestInit,
  known?: FetchResult<Value>,
): Promise<FetchResult<Value>> {
  try {
    const response = await fetch(url, {
      ...init,
      cache: 'no-store',
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    if (response.status === 304 && known) return known;
    const text = await response.text();
    if (!response.ok)
      return { kind: 'failed', status: response.status, detail: detailOf(text, response.status) };
    return { kind: 'value', value: JSON.parse(text || 'null'), etag: response.headers.get('etag') ?? '' };
  } catch {
    return { kind: 'failed', status: 0, detail: NO_RESPONSE };
  }
}

function detailOf(body: string, status: number): string {
  try {
    const { detail } = JSON.parse(body);
    if (typeof detail === 'string') return detail;
  } catch {
    // A proxy in front of Flyball may respond in another format.
  }
  return `The answer has the status ${status}. Check the proxy in front of Flyball.`;
}
