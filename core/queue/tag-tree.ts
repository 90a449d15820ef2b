// An ordered collection with weighted sums over all items after a point: a treap (Seidel, Aragon 1996).

/** Items are sorted by `at`, then by `order`, which must be unique in the tree. */
export type Position = {
  readonly at: number;
  readonly order: number;
  /** The item's contribution to `beyond`: `weight` per unit of distance, plus `extra`. Both default to 0. */
  readonly weight?: number;
  readonly extra?: number;
};

/** A node of the tree. */
export class Tag<Item> {
  readonly item: Item;
  readonly at: number;
  readonly order: number;
  readonly weight: number;
  /** `weight * at + extra`. */
  readonly moment: number;
  readonly rank: number;
  left: Tag<Item> | undefined = undefined;
  right: Tag<Item> | undefined = undefined;
  /** Sums over this node's subtree. */
  weights: number;
  moments: number;

  constructor(item: Item, { at, order, weight = 0, extra = 0 }: Position) {
    this.item = item;
    this.at = at;
    this.order = order;
    this.weight = weight;
    this.moment = weight === 0 ? extra : weight * at + extra;
    this.rank = scramble(order);
    this.weights = weight;
    this.moments = this.moment;
  }
}

type Branch<Item> = Tag<Item> | undefined;

/** Insertion, removal and sums take O(log n) time. */
export class TagTree<Item> {
  #root: Branch<Item> = undefined;

  /** The node with the lowest position. */
  get first(): Branch<Item> {
    let tag = this.#root;
    while (tag?.left !== undefined) tag = tag.left;
    return tag;
  }

  /** The total weight of all items. */
  get weight(): number {
    return this.#root?.weights ?? 0;
  }

  /** Inserts an item, and returns the handle to pass to `remove`. */
  add(item: Item, position: Position): Tag<Item> {
    const tag = new Tag(item, position);
    this.#root = withTag(this.#root, tag);
    return tag;
  }

  remove(tag: Branch<Item>): void {
    if (tag !== undefined) this.#root = without(this.#root, tag);
  }

  /** All items at or before this point, sorted by `order`. */
  upTo(at: number): Item[] {
    const tags: Tag<Item>[] = [];
    collect(this.#root, at, tags);
    return tags.sort((a, b) => a.order - b.order).map(({ item }) => item);
  }

  /** The sum of `weight * distance + extra` over all items after this point. */
  beyond(at: number): number {
    let sum = 0;
    for (let tag = this.#root; tag !== undefined; tag = tag.at > at ? tag.left : tag.right) {
      if (tag.at > at)
        sum += tag.moment + (tag.right?.moments ?? 0) - at * (tag.weight + (tag.right?.weights ?? 0));
    }
    return sum;
  }
}

/** A pseudo-random priority for the treap: the finalizer of MurmurHash3, in 30 bits. */
function scramble(order: number): number {
  const once = Math.imul(order ^ (order >>> 16), 0x85ebca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2ae35);
  return (twice ^ (twice >>> 16)) >>> 2;
}

function isBefore<Item>(a: Tag<Item>, b: Tag<Item>): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order);
}

function linked<Item>(tag: Tag<Item>, left: Branch<Item>, right: Branch<Item>): Tag<Item> {
  tag.left = left;
  tag.right = right;
  tag.weights = tag.weight + (left?.weights ?? 0) + (right?.weights ?? 0);
  tag.moments = tag.moment + (left?.moments ?? 0) + (right?.moments ?? 0);
  return tag;
}

function withTag<Item>(root: Branch<Item>, tag: Tag<Item>): Tag<Item> {
  if (root === undefined) return tag;
  if (isBefore(tag, root)) {
    const left = withTag(root.left, tag);
    if (left.rank <= root.rank) return linked(root, left, root.right);
    return linked(left, left.left, linked(root, left.right, root.right));
  }
  const right = withTag(root.right, tag);
  if (right.rank <= root.rank) return linked(root, root.left, right);
  return linked(right, linked(root, root.left, right.left), right.right);
}

function without<Item>(root: Branch<Item>, tag: Tag<Item>): Branch<Item> {
  if (root === undefined) throw new Error('tag not found in the tag tree');
  if (root === tag) return merged(root.left, root.right);
  return isBefore(tag, root)
    ? linked(root, without(root.left, tag), root.right)
    : linked(root, root.left, without(root.right, tag));
}

function merged<Item>(left: Branch<Item>, right: Branch<Item>): Branch<Item> {
  if (left === undefined || right === undefined) return left ?? right;
  return left.rank > right.rank
    ? linked(left, left.left, merged(left.right, right))
    : linked(right, merged(left, right.left), right.right);
}

function collect<Item>(root: Branch<Item>, at: number, tags: Tag<Item>[]): void {
  if (root === undefined) return;
  collect(root.left, at, tags);
  if (root.at > at) return;
  tags.push(root);
  collect(root.right, at, tags);
}
