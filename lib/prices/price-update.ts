// A price update (published prices newer than the built-in ones) and its serialization: a header line, then one line
// per provider. The format is used in state folders, in etcd and on the wire.

import { gunzipSync, gzipSync } from 'node:zlib';
import { isMap } from '../../core/common/plain-value.ts';
import { BUILT_IN, type PublishedData } from '../../core/prices/list/price-list.ts';
import type { PublishedProvider } from '../../core/prices/list/published.ts';
import { Problem } from '../runtime/problem.ts';
import { digestOf } from '../wire/digest.ts';

const FORMAT = 'flyball-prices/1';

/** Maximum size of a published price file, and therefore of an update. */
export const MAX_PRICE_BYTES = 16 * 2 ** 20;

/** Where and when prices were fetched. */
export type PriceOrigin = {
  /** When the source was last read, by the wall clock. */
  readonly takenMs: number;
  /** When the source last differed from the prices in use. */
  readonly changedMs: number;
  /** A file, or a URL without its query. */
  readonly source: string;
  /** The ETag that the server returned, or '' if none. */
  readonly etag: string;
};

export type PriceUpdate = PublishedData &
  PriceOrigin & {
    readonly text: string;
    readonly digest: string;
  };

/** Builds an update from these providers. */
export function toPriceUpdate(
  providers: readonly PublishedProvider[],
  { takenMs, changedMs, source, etag }: PriceOrigin,
): PriceUpdate {
  const lines = providers.map((provider) => `${provider.id} ${JSON.stringify(provider)}`);
  const [taken = '', changed = ''] = [takenMs, changedMs].map((ms) => new Date(ms).toISOString());
  const head = { format: FORMAT, taken, changed, source, etag, digest: digestOf([taken, changed, ...lines]) };
  return parsePriceUpdate([JSON.stringify(head), ...lines, ''].join('\n'));
}

/**
 * Parses a serialized update.
 *
 * @throws Problem (INVALID) for any text that `toPriceUpdate` did not write.
 */
export function parsePriceUpdate(text: string): PriceUpdate {
  const [first = '', ...lines] = text.trimEnd().split('\n');
  const { format, source, etag, digest, ...times } = readHead(first);
  const [taken, changed] = [String(times.taken), String(times.changed)];
  if (format !== FORMAT || digest !== digestOf([taken, changed, ...lines]))
    throw new Problem('INVALID', 'the saved prices are truncated, modified, or from a newer version');
  const texts = new Map(
    lines.map((line) => [line.slice(0, line.indexOf(' ')), line.slice(line.indexOf(' '))]),
  );
  return {
    date: taken.slice(0, 10),
    ids: [...texts.keys()],
    provider: (id) => {
      const json = texts.get(id);
      // The update may come from an earlier version that supported fewer providers.
      return json === undefined ? BUILT_IN.provider(id) : JSON.parse(json);
    },
    takenMs: Date.parse(taken),
    changedMs: Date.parse(changed),
    source: String(source),
    etag: String(etag),
    text,
    digest,
  };
}

function readHead(line: string): Readonly<Record<string, unknown>> {
  try {
    const head: unknown = JSON.parse(line);
    return isMap(head) ? head : {};
  } catch {
    return {};
  }
}

/** Returns the update unless the built-in prices are newer. Refetching unchanged prices does not make them newer. */
export function unlessOutdated(update: PriceUpdate | undefined): PriceUpdate | undefined {
  return update !== undefined && update.changedMs >= Date.parse(BUILT_IN.date) ? update : undefined;
}

/** Compresses an update with gzip, to about a tenth of its size. */
export function compressPrices({ text }: PriceUpdate): Buffer {
  return gzipSync(text);
}

/**
 * Decompresses and parses an update.
 *
 * @throws For any bytes that `compressPrices` did not write.
 */
export function decompressPrices(bytes: Uint8Array): PriceUpdate {
  return parsePriceUpdate(gunzipSync(bytes, { maxOutputLength: MAX_PRICE_BYTES }).toString());
}
