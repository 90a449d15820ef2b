// Counts the recent requests that were sent through each place for a note, except those that are known to have failed.
// A response may depend on what the others had there, so a fork or a repeat of them may not change it.

import { BoundedMap } from '../../../core/common/bounded-map.ts';
import type { KeptNote } from './kept-notes.ts';

export type SentPlace = Pick<KeptNote, 'digest' | 'needsTurnEnd'>;

/** A fork follows its parent's request closely, so only recent requests matter. */
const MAX_PLACES = 8_192;

export class SentPlaces {
  readonly #counts = new BoundedMap<number>(MAX_PLACES);

  /** The number of requests through the place that have not failed, or undefined if this process knows of none. */
  countAt(place: SentPlace): number | undefined {
    return this.#counts.get(keyOf(place));
  }

  add(place: SentPlace, requests: 1 | -1): void {
    const count = (this.countAt(place) ?? 0) + requests;
    if (count >= 0) this.#counts.setNewest(keyOf(place), count);
  }
}

function keyOf({ digest, needsTurnEnd }: SentPlace): string {
  return needsTurnEnd ? `${digest} end` : digest;
}
