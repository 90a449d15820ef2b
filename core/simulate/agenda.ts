// The queue of future events in virtual time.

import { TagTree } from '../queue/tag-tree.ts';

/** Items ordered by time. Items with the same time keep the order in which they were added. */
export class Agenda<Item> {
  readonly #items = new TagTree<Item>();
  #added = 0;

  /** The time of the first item; Infinity if there is none. */
  get nextMs(): number {
    return this.#items.first?.at ?? Number.POSITIVE_INFINITY;
  }

  get first(): Item | undefined {
    return this.#items.first?.item;
  }

  add(atMs: number, item: Item): void {
    this.#items.add(item, { at: atMs, order: this.#added++ });
  }

  /** Removes and returns the first item. */
  take(): Item | undefined {
    const { first } = this.#items;
    this.#items.remove(first);
    return first?.item;
  }
}
