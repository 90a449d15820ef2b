// Recognizes runs of items seen in an earlier document, at any position. It stores only digests.

import { BoundedMap } from '../../../core/common/bounded-map.ts';
import { hashString, mix } from '../../../core/common/hash-string.ts';
import { Digest, MAX_DIGESTED_BYTES } from './digest.ts';
import type { Item } from './json-scan.ts';

/** A sequence of adjacent items, separated only by commas and whitespace. */
export type Run = { readonly bytes: number; readonly items: readonly Item[] };

/** The position of a run. `depth` is the number of containers around it. */
export type RunStart = { readonly bytes: Buffer; readonly start: number; readonly depth: number };

type CachedRun = {
  readonly run: Run;
  readonly scope: string;
  readonly depth: number;
  readonly digest: Digest;
  readonly weight: number;
};

export const MAX_RUN_BYTES = MAX_DIGESTED_BYTES;
/** The minimum size of a cached run. Shorter runs are as fast to scan as to look up. */
const MIN_RUN_BYTES = 4 * 1_024;
/** Cache capacity. An item has weight 1, and uses about 300 bytes including the data that readers cache for it. */
const MAX_WEIGHT = 40_000;
const BYTES_PER_WEIGHT = 300;
const RUN_WEIGHT = 4;
const SAMPLE_BYTES = 8;
/**
 * A run's cache key samples this many bytes from each end of its first `minBytes`. That is enough to cover an id or a
 * line of text. Keys must be distinctive, because runs with the same key evict each other.
 */
const EDGE_BYTES = 128;
/** After this many false matches, the rest of a document is read in full. */
const MAX_MISTAKES = 16;

/**
 * An LRU cache of runs, shared by all callers.
 *
 * The sampled bytes only select a candidate run. The candidate matches only if its scope, depth and full digest are all
 * equal.
 */
export class KnownRuns {
  readonly minBytes: number;
  readonly #cache: BoundedMap<CachedRun, number>;

  constructor(minBytes = MIN_RUN_BYTES, maxWeight = MAX_WEIGHT) {
    this.minBytes = minBytes;
    this.#cache = new BoundedMap(maxWeight, ({ weight }) => weight);
  }

  /** Returns the finder for one document. Its lookups neither match nor remove runs cached under another scope. */
  within(scope: string): RunFinder {
    const seed = hashString(scope) | 0;
    const runWeight = RUN_WEIGHT + Math.floor(scope.length / BYTES_PER_WEIGHT);
    let mistakes = 0;
    return {
      minBytes: this.minBytes,
      find: (place) => {
        for (const key of this.#keysAt(place, seed, place.bytes.length - place.start).reverse()) {
          if (mistakes === MAX_MISTAKES) break;
          const kept = this.#cache.get(key);
          if (kept?.scope !== scope) continue;
          if (kept.depth === place.depth && kept.digest.matches(bytesOf(place, kept.run))) {
            this.#cache.setNewest(key, kept);
            return kept.run;
          }
          this.#cache.delete(key);
          mistakes += 1;
        }
        return undefined;
      },
      store: (place, run) => {
        const key = this.#keysAt(place, seed, run.bytes).at(-1);
        if (key === undefined || run.bytes > MAX_RUN_BYTES) return;
        const weight = run.items.reduce((sum, { parts }) => sum + 1 + parts.length, runWeight);
        this.#cache.setNewest(key, {
          run,
          scope,
          depth: place.depth,
          digest: new Digest(bytesOf(place, run)),
          weight,
        });
      },
    };
  }

  /**
   * Returns one cache key for each doubling of the length, up to `most`. Separate keys let the cache store runs that
   * start with the same bytes but have very different lengths.
   */
  #keysAt({ bytes, start }: RunStart, seed: number, most: number): number[] {
    const { minBytes } = this;
    if (most < minBytes) return [];
    const keys: number[] = [];
    let key = seed;
    for (let at = Math.min(EDGE_BYTES, minBytes) - 1; at >= 0; at -= 1)
      key = mix(mix(key, bytes[start + at] ?? 0), bytes[start + minBytes - 1 - at] ?? 0);
    for (let length = minBytes; length <= Math.min(most, MAX_RUN_BYTES); length *= 2) {
      const end = start + length;
      for (let at = end - SAMPLE_BYTES; at < end; at += 1)
        key = mix(mix(key, bytes[at] ?? 0), bytes[at - length / 4] ?? 0);
      keys.push(key);
    }
    return keys;
  }
}

function bytesOf({ bytes, start }: RunStart, run: Run): Buffer {
  return bytes.subarray(start, start + run.bytes);
}

export interface RunFinder {
  readonly minBytes: number;
  /** The longest known run that starts here. */
  find(place: RunStart): Run | undefined;
  /** Caches a run, unless it is too short or too long. */
  store(place: RunStart, run: Run): void;
}
