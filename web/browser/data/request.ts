// Requests to the web UI server. URLs are relative, so the UI works under any proxy path prefix.

import { attempt } from '../../../core/common/attempt.ts';
import {
  type CodeReply,
  type CodeRequest,
  PAGE_SESSION_HEADER,
  type ProblemReply,
} from '../../../core/page/page-api.ts';

const TIMEOUT_MS = 30_000;
const NO_RESPONSE = 'Flyball is not responding. Check that it is still running.';

/** See `CodeReply`. Session storage belongs to one tab and one port. A browser may forbid its use. */
let token = attempt(() => sessionStorage.getItem(PAGE_SESSION_HEADER));

/** `status` is 0 if no response was received. `detail` is a sentence for the user. */
export type FetchFailure = { readonly kind: 'failed' } & ProblemReply;
export type FetchResult<Value> =
  { readonly kind: 'value'; readonly value: Value; readonly etag: string } | FetchFailure;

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

/** Sends a change. Never rejects. */
export function send<Value>({ method, path, body }: WriteRequest): Promise<FetchResult<Value>> {
  const headers = { 'content-type': 'application/json', ...(token && { [PAGE_SESSION_HEADER]: token }) };
  return request(toUrl(path), { method, headers, body: body ? JSON.stringify(body) : null });
}

/** Enters a confirmation code for this tab's later changes. Returns '' on success, or an error message. */
export async function enterCode(body: CodeRequest): Promise<string> {
  const reply = await send<CodeReply>({ method: 'POST', path: 'code', body });
  if (reply.kind === 'failed') return reply.detail;
  token = reply.value.token;
  attempt(() => sessionStorage.setItem(PAGE_SESSION_HEADER, reply.value.token));
  return '';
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
    if (!response.ok) return { kind: 'failed', status: response.status, ...problemOf(text, response.status) };
    return { kind: 'value', value: JSON.parse(text || 'null'), etag: response.headers.get('etag') ?? '' };
  } catch {
    return { kind: 'failed', status: 0, detail: NO_RESPONSE };
  }
}

function problemOf(body: string, status: number): Omit<ProblemReply, 'status'> {
  try {
    const { detail, process } = JSON.parse(body);
    if (typeof detail === 'string') return { detail, process };
  } catch {
    // A proxy in front of Flyball may respond in another format.
  }
  return { detail: `The answer has the status ${status}. Check the proxy in front of Flyball.` };
}
