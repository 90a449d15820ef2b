// HTTP client for the views and actions of a running sidecar or control replica. Another program may be listening on
// the port, so the strings of a response are made printable.

import { request as httpRequest, type IncomingMessage, type RequestOptions } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { text } from 'node:stream/consumers';
import { isMap } from '../../core/common/plain-value.ts';
import { toPrintable } from '../runtime/printable.ts';
import { ACCOUNT_NOT_ALLOWED, type Accounts, LocalPeer } from '../runtime/sockets/local-peer.ts';

const TIMEOUT_MS = 5_000;

/** Matches loopback hostnames as they appear in a URL. */
export const THIS_MACHINE = /^(?:localhost|127(?:\.\d+){3}|\[::1])$/;

/** Maximum length of a string in a response. */
const MAX_TEXT = 1_024;

/** The result of a request. */
export type ViewResponse =
  | { readonly kind: 'answered'; readonly body: unknown }
  /** The server responded with a status other than 200. `isForeign` is set if it belongs to another account. */
  | { readonly kind: 'rejected'; readonly status: number; readonly isForeign?: true }
  /** There was no readable response. `isLate` is set if the request timed out. */
  | { readonly kind: 'unavailable'; readonly isLate?: true };

/** Follows the name of a server that has denied this account. */
export const OTHER_ACCOUNT = `belongs to another account: run this command as that account or as root, or have your uid (${process.geteuid?.()}) added to its --accounts`;

type SendOptions = {
  readonly method?: 'POST';
  readonly headers?: Readonly<Record<string, string>>;
  readonly timeoutMs?: number;
};

/**
 * Sends a GET. `path` is appended to the path of `base`, which may name an agent. All strings of the response are made
 * printable. Never rejects.
 */
export function getView(base: URL, path: string, timeoutMs = TIMEOUT_MS): Promise<ViewResponse> {
  return fetchJson(base, path, printable, { timeoutMs });
}

/** Like `getView`, but sends a POST. */
export function postAction(
  base: URL,
  path: string,
  headers: SendOptions['headers'] = {},
  timeoutMs = TIMEOUT_MS,
): Promise<ViewResponse> {
  return fetchJson(base, path, printable, { method: 'POST', headers, timeoutMs });
}

/** Like `getView`, but leaves strings unchanged, as is needed to verify their digests or to send them back. */
export function getRawView(base: URL, path: string, timeoutMs = TIMEOUT_MS): Promise<ViewResponse> {
  return fetchJson(base, path, undefined, { timeoutMs });
}

/** Like `getRawView`, but sends a POST. */
export function postRawAction(
  base: URL,
  path: string,
  headers: SendOptions['headers'] = {},
  timeoutMs = TIMEOUT_MS,
): Promise<ViewResponse> {
  return fetchJson(base, path, undefined, { method: 'POST', headers, timeoutMs });
}

/** Whether the server has denied this account. */
export function isForeign(fetched: ViewResponse): boolean {
  return fetched.kind === 'rejected' && fetched.isForeign === true;
}

/** The account of a local server. `uid` is undefined if it is unknown. */
type ServerAccount = { readonly isTrusted: boolean; readonly uid?: number | undefined };

/** Finds the account of the sidecar at this loopback URL. This account, root and `accounts` are trusted. Never rejects. */
export async function findServerAccount(base: URL, accounts: Accounts): Promise<ServerAccount> {
  // A connection has an account only from when its server accepts it, which a response proves, until it is closed.
  const options = { headers: { connection: 'keep-alive' }, signal: AbortSignal.timeout(TIMEOUT_MS) };
  const response = await send(new URL('/v1/about', base), options).catch(() => undefined);
  if (response === undefined) return { isTrusted: false };
  const peer = LocalPeer.of(response.socket);
  const [isTrusted, uid] = await Promise.all([peer.isTrusted(accounts), peer.uid()]);
  response.destroy();
  return { isTrusted, uid };
}

async function fetchJson(
  base: URL,
  path: string,
  revive: typeof printable | undefined,
  { timeoutMs = TIMEOUT_MS, ...given }: SendOptions = {},
): Promise<ViewResponse> {
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const response = await send(new URL(base.pathname.replace(/\/+$/, '') + path, base), {
      ...given,
      signal,
    });
    const { statusCode: status = 0 } = response;
    if (status === 200) return { kind: 'answered', body: JSON.parse(await text(response), revive) };
    response.destroy();
    const isDenied = response.headers['flyball-reason'] === ACCOUNT_NOT_ALLOWED;
    return { kind: 'rejected', status, ...(isDenied && { isForeign: true }) };
  } catch {
    return { kind: 'unavailable', ...(signal.aborted && { isLate: true }) };
  }
}

function send(url: URL, sent: RequestOptions): Promise<IncomingMessage> {
  const request = url.protocol === 'https:' ? httpsRequest : httpRequest;
  // The global agent may use the proxy of the environment, and a proxy cannot reach this machine's loopback.
  const agent = THIS_MACHINE.test(url.hostname) ? false : undefined;
  return new Promise((resolve, reject) => {
    request(url, { ...sent, agent }, resolve)
      .on('error', reject)
      .end();
  });
}

/** A reviver for JSON.parse that makes keys and strings printable. */
export function printable(_: string, value: unknown): unknown {
  if (typeof value === 'string') return toPrintable(value, MAX_TEXT);
  if (!isMap(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => [toPrintable(name, MAX_TEXT), field]),
  );
}
