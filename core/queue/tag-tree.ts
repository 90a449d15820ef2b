// Things in the order of a number, with sums over all that lie beyond a point: a treap (Seidel, Aragon 1996).

/** Where a thing stands: by `at`, then by `order`, which no other in its tree has. */
export type Position = {
  readonly at: number;
  readonly order: number;
  /** What it counts for in `beyond`: `weight` for each unit of distance, and `extra` once. Left out: 0. */
  readonly weight?: number;
  readonly extra?: number;
};

/** A thing in a tree. */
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
  /** Of this tag and all below it. */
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

/** Each step takes time in the logarithm of its size. */
export class TagTree<Item> {
  #root: Branch<Item> = undefined;

  /** The one that stands first. */
  get first(): Branch<Item> {
    let tag = this.#root;
    while (tag?.left !== undefined) tag = tag.left;
    return tag;
  }

  /** Of all that are in it. */
  get weight(): number {
    return this.#root?.weights ?? 0;
  }

  /** Returns what `remove` needs. */
  add(item: Item, position: Position): Tag<Item> {
    const tag = new Tag(item, position);
    this.#root = withTag(this.#root, tag);
    return tag;
  }

  remove(tag: Branch<Item>): void {
    if (tag !== undefined) this.#root = without(this.#root, tag);
  }

  /** All that stand at this point or before it, by their `order`. */
  upTo(at: number): Item[] {
    const tags: Tag<Item>[] = [];
    collect(this.#root, at, tags);
    return tags.sort((a, b) => a.order - b.order).map(({ item }) => item);
  }

  /** The sum of `weight * distance + extra` over all that stand behind this point. */
  beyond(at: number): number {
    let sum = 0;
    for (let tag = this.#root; tag !== undefined; tag = tag.at > at ? tag.left : tag.right) {
      if (tag.at > at)
        sum += tag.moment + (tag.right?.moments ?? 0) - at * (tag.weight + (tag.right?.weights ?? 0));
    }
    return sum;
  }
}

/** Ranks must look random beside the positions. This is the last step of MurmurHash3, in 30 bits. */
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
  if (root === undefined) throw new Error('a tag is missing from its tree');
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
