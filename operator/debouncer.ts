// Collects a burst of items, so that one fault or command causes one report instead of thousands.

/** A group is reported once it has had no new item for this long, or at the latest after MAX_WAIT_MS. */
const QUIET_MS = 2_000;
const MAX_WAIT_MS = 30_000;

type Group<Item> = {
  readonly items: Item[];
  readonly quiet: NodeJS.Timeout;
  readonly latest: NodeJS.Timeout;
};

/** Groups items by key. Its timers do not keep the process alive, so call `flush` at shutdown. */
export class Debouncer<Item> {
  readonly #report: (items: readonly Item[]) => void;
  readonly #groups = new Map<string, Group<Item>>();

  /** `report` receives the items of one key, oldest first. It must not throw. */
  constructor(report: (items: readonly Item[]) => void) {
    this.#report = report;
  }

  add(key: string, item: Item): void {
    const endAfter = (waitMs: number) => setTimeout(() => this.#end(key), waitMs).unref();
    const { items, quiet } = this.#groups.getOrInsertComputed(key, () => ({
      items: [],
      quiet: endAfter(QUIET_MS),
      latest: endAfter(MAX_WAIT_MS),
    }));
    items.push(item);
    quiet.refresh();
  }

  /** Reports all groups now. */
  flush(): void {
    for (const key of this.#groups.keys()) this.#end(key);
  }

  #end(key: string): void {
    const group = this.#groups.get(key);
    if (group === undefined) return;
    this.#groups.delete(key);
    clearTimeout(group.quiet);
    clearTimeout(group.latest);
    this.#report(group.items);
  }
}
