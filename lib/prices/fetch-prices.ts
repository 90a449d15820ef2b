// Fetches published prices from a URL or file, and applies them to the current prices.

import { createReadStream } from 'node:fs';
import { isPlainName } from '../../core/call/plain-name.ts';
import { toRecordedName } from '../../core/call/tool-name.ts';
import type { PriceChange } from '../../core/prices/list/draft.ts';
import { BUILT_IN } from '../../core/prices/list/price-list.ts';
import { type Revision, revisePrices } from '../../core/prices/list/revise.ts';
import { inSteps } from '../runtime/in-steps.ts';
import { collect, sendRequest } from '../runtime/outbound/client.ts';
import type { Egress } from '../runtime/outbound/egress.ts';
import { Problem } from '../runtime/problem.ts';
import { decodeText } from '../runtime/text-file.ts';
import { MAX_PRICE_BYTES, type PriceUpdate, toPriceUpdate, unlessOutdated } from './price-update.ts';

const TIMEOUT_MS = 60_000;
const MAX_REDIRECTS = 5;

export type FetchOptions = {
  readonly wallMs: number;
  readonly egress: Egress;
  readonly signal?: AbortSignal;
};

export type FetchedPrices = { readonly update: PriceUpdate; readonly changes: readonly PriceChange[] };

/**
 * The name of a source in messages and in saved prices. A URL has no query, and no path segment that may be a
 * token.
 */
export function nameOfSource(source: URL | string): string {
  if (typeof source === 'string') return source;
  const segments = source.pathname.split('/');
  return (
    source.origin +
    segments
      .map((each) => (isPlainName(each.toLowerCase()) ? each : toRecordedName(each.toLowerCase())))
      .join('/')
  );
}

/**
 * Fetches prices from a URL or a file. `saved` is the last update, if any.
 *
 * @throws Problem (UNAVAILABLE) if the source cannot be read, or (INVALID) if its content is rejected.
 */
export async function fetchPrices(
  from: URL | string,
  saved: PriceUpdate | undefined,
  options: FetchOptions,
): Promise<FetchedPrices> {
  const source = nameOfSource(from);
  const current = unlessOutdated(saved);
  const known = current?.source === source ? current.etag : '';
  const { bytes, etag } = await read(from, known, options).catch((error: unknown) => {
    const cause = error instanceof Error ? error.message : String(error);
    throw new Problem('UNAVAILABLE', `failed to read ${source}: ${cause}`, error);
  });
  const { wallMs } = options;
  const data = current ?? BUILT_IN;
  const revision: Revision =
    bytes === undefined
      ? { kind: 'revised', providers: data.ids.flatMap((id) => data.provider(id) ?? []), changes: [] }
      : await inSteps(revisePrices(data, parseJson(bytes, source), wallMs));
  if (revision.kind === 'refused')
    throw new Problem('INVALID', `rejected the prices from ${source}: ${revision.problem}`);
  const { providers, changes } = revision;
  const isSame = current !== undefined && changes.every(({ kind }) => kind === 'refused');
  const changedMs = isSame ? Math.min(current.changedMs, wallMs) : wallMs;
  return { update: toPriceUpdate(providers, { takenMs: wallMs, changedMs, source, etag }), changes };
}

function parseJson(bytes: Buffer, source: string): unknown {
  try {
    return JSON.parse(decodeText(bytes));
  } catch {
    throw new Problem('INVALID', `rejected the prices from ${source}: invalid or truncated JSON`);
  }
}

/** Reads the price source. `bytes` is undefined if the server's ETag still equals `etag`. */
async function read(
  from: URL | string,
  etag: string,
  { egress, signal: closed }: FetchOptions,
): Promise<{ readonly bytes: Buffer | undefined; readonly etag: string }> {
  const signal = AbortSignal.any([AbortSignal.timeout(TIMEOUT_MS), ...(closed ? [closed] : [])]);
  if (typeof from === 'string')
    return { bytes: await collect(createReadStream(from, { signal }), MAX_PRICE_BYTES), etag: '' };
  const headers = etag === '' ? {} : { 'if-none-match': etag };
  // Plain HTTP may use the proxy here, because the request has no credentials and a company's mirror may be reachable
  // only that way.
  const isProxyOnly = from.protocol === 'http:';
  const response = await sendRequest(egress, from, {
    headers,
    signal,
    isProxyOnly,
    redirects: MAX_REDIRECTS,
  });
  if (response.statusCode === 200)
    return { bytes: await collect(response, MAX_PRICE_BYTES), etag: response.headers.etag ?? '' };
  response.destroy();
  if (response.statusCode === 304 && etag !== '') return { bytes: undefined, etag };
  throw new Error(`HTTP status ${response.statusCode}`);
}
