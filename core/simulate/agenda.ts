// What is to happen in virtual time.

import { TagTree } from '../queue/tag-tree.ts';

/** Things by their times. Those of one time keep the order in which they were added. */
export class Agenda<Item> {
  readonly #items = new TagTree<Item>();
  #added = 0;

  /** Of the first; Infinity where there is none. */
  get nextMs(): number {
    return this.#items.first?.at ?? Number.POSITIVE_INFINITY;
  }

  get first(): Item | undefined {
    return this.#items.first?.item;
  }

  add(atMs: number, item: Item): void {
    this.#items.add(item, { at: atMs, order: this.#added++ });
  }

  /** Removes the first, and returns it. */
  take(): Item | undefined {
    const { first } = this.#items;
    this.#items.remove(first);
    return first?.item;
  }
}
