// Asks a running sidecar, or a control replica, for one of its views. Whoever has taken its port answers in its place, so what comes is printable.

import { request as httpRequest, type IncomingMessage, type RequestOptions } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { text } from 'node:stream/consumers';
import { isMap } from '../../core/common/plain-value.ts';
import { toPrintable } from '../../runtime/printable.ts';

const TIMEOUT_MS = 5_000;

const THIS_MACHINE = /^(?:localhost|127(?:\.\d+){3}|\[::1])$/;

/** Longest text of an answer. */
const MAX_TEXT = 1_024;

/** What came of asking. */
export type Asked =
  | { readonly kind: 'answered'; readonly body: unknown }
  /** Somebody answers, but not this: the status. */
  | { readonly kind: 'refused'; readonly status: number }
  /** `isLate`: it was not turned away, and no answer came in time. */
  | { readonly kind: 'silent'; readonly isLate?: true };

type Sent = {
  readonly method?: 'POST';
  readonly headers?: Readonly<Record<string, string>>;
  readonly timeoutMs?: number;
};

/** `path` is appended to the path of `base`, which may name an agent. All texts of the answer are printable. Never rejects. */
export function ask(base: URL, path: string, timeoutMs = TIMEOUT_MS): Promise<Asked> {
  return askFor(base, path, printable, { timeoutMs });
}

/** The same for what changes something there. */
export function askToDo(base: URL, path: string, headers: Sent['headers'] = {}): Promise<Asked> {
  return askFor(base, path, printable, { method: 'POST', headers });
}

/** The same with texts as they are, for those that are proved by their digests. */
export function askRaw(base: URL, path: string): Promise<Asked> {
  return askFor(base, path, (_, value) => value);
}

/** The same for what changes something there. */
export function askRawToDo(base: URL, path: string): Promise<Asked> {
  return askFor(base, path, (_, value) => value, { method: 'POST' });
}

async function askFor(
  base: URL,
  path: string,
  revive: (name: string, value: unknown) => unknown,
  { timeoutMs = TIMEOUT_MS, ...sent }: Sent = {},
): Promise<Asked> {
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const response = await send(new URL(base.pathname.replace(/\/+$/, '') + path, base), { ...sent, signal });
    const { statusCode: status = 0 } = response;
    if (status === 200) return { kind: 'answered', body: JSON.parse(await text(response), revive) };
    response.destroy();
    return { kind: 'refused', status };
  } catch {
    return { kind: 'silent', ...(signal.aborted && { isLate: true }) };
  }
}

function send(url: URL, sent: RequestOptions): Promise<IncomingMessage> {
  const request = url.protocol === 'https:' ? httpsRequest : httpRequest;
  // The global agent may use the proxy of the environment, to which this address is another machine.
  const agent = THIS_MACHINE.test(url.hostname) ? false : undefined;
  return new Promise((resolve, reject) => {
    request(url, { ...sent, agent }, resolve)
      .on('error', reject)
      .end();
  });
}

/** For JSON.parse. */
function printable(_: string, value: unknown): unknown {
  if (typeof value === 'string') return toPrintable(value, MAX_TEXT);
  if (!isMap(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => [toPrintable(name, MAX_TEXT), field]),
  );
}
