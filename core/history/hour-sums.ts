// Buffers hourly sums until they are stored. The number of rows is bounded, because many names are client-supplied. On
// overflow, rows are merged, which loses names but preserves amounts.

import { HOUR_MS } from '../common/time-units.ts';
import { coarsenInSteps } from './coarse-sums.ts';
import { addAmounts, type Dimension, type HourSum, type MutableAmounts, NO_AMOUNTS } from './hour-sum.ts';

type Names = Readonly<Record<Dimension, string>>;
type Row = Names & { readonly hourMs: number } & MutableAmounts;

/**
 * A buffer of at most twice `maxRows` rows, plus one for each hour, namespace and set of labels. Whenever `maxRows`
 * rows have been added, they and the older ones are merged into half as many. Each new row advances that work by one
 * short step, so that no call waits for all of it.
 */
export class HourSums {
  readonly #maxRows: number;
  #rows = new Map<string, Row>();
  /** The last row used, cached because most calls have the same names as the one before. */
  #last: Row | undefined;
  /** The rows that overflowed. `#merging` is set while they are being merged. */
  #older: readonly HourSum[] = [];
  #merging: Generator<undefined, HourSum[]> | undefined;

  constructor(maxRows = 8_000) {
    this.#maxRows = maxRows;
  }

  get size(): number {
    return this.#rows.size + this.#older.length;
  }

  /** Adds a sum, for example one that a store failed to write. */
  add(sum: HourSum): void {
    addAmounts(this.at(sum, sum.hourMs), sum);
  }

  /** Returns a row's mutable amounts. They are valid until the next call of any method. */
  at(names: Names, wallMs: number): MutableAmounts {
    const hourMs = wallMs - (wallMs % HOUR_MS);
    if (this.#last?.hourMs !== hourMs || !isSame(this.#last, names)) this.#last = this.#find(names, hourMs);
    return this.#last;
  }

  /** Returns all sums and empties the buffer. After an overflow, two sums may have the same hour and names. */
  drain(): HourSum[] {
    const rows = [...this.#older, ...this.#rows.values()];
    this.#rows = new Map();
    this.#older = [];
    this.#merging = undefined;
    this.#last = undefined;
    return rows;
  }

  #find(names: Names, hourMs: number): Row {
    const key = keyOf(names, hourMs);
    const known = this.#rows.get(key);
    if (known !== undefined) return known;
    this.#makeRoom();
    const { namespace, agent, user, session, tool, model, upstream, labels, claims, tags } = names;
    const row = {
      hourMs,
      namespace,
      agent,
      user,
      session,
      tool,
      model,
      upstream,
      labels,
      claims,
      tags,
      project: names.project,
      client: names.client,
      policies: names.policies,
      reason: names.reason,
      limit: names.limit,
      ...NO_AMOUNTS,
    };
    this.#rows.set(key, row);
    return row;
  }

  #makeRoom(): void {
    if (this.#merging === undefined && this.#rows.size >= this.#maxRows) {
      this.#older = this.drain();
      this.#merging = coarsenInSteps(this.#older, {
        rows: Math.floor(this.#maxRows / 2),
        joinsHours: false,
        pinned: ['namespace', 'labels'],
      });
    }
    while (this.#merging !== undefined) {
      const step = this.#merging.next();
      if (step.done) [this.#older, this.#merging] = [step.value, undefined];
      if (this.size < 2 * this.#maxRows) return;
    }
  }
}

function isSame(a: Names, b: Names): boolean {
  return (
    a.session === b.session &&
    a.model === b.model &&
    a.tool === b.tool &&
    a.user === b.user &&
    a.agent === b.agent &&
    a.upstream === b.upstream &&
    a.namespace === b.namespace &&
    a.labels === b.labels &&
    a.claims === b.claims &&
    a.tags === b.tags &&
    a.project === b.project &&
    a.client === b.client &&
    a.policies === b.policies &&
    a.reason === b.reason &&
    a.limit === b.limit
  );
}

/** Names cannot contain control characters, so the separator is unambiguous. */
function keyOf(names: Names, hourMs: number): string {
  const { namespace, agent, user, session, tool, model, upstream, labels, claims, tags } = names;
  return `${hourMs}\n${namespace}\n${agent}\n${user}\n${session}\n${tool}\n${model}\n${upstream}\n${labels}\n${claims}\n${tags}\n${names.project}\n${names.client}\n${names.policies}\n${names.reason}\n${names.limit}`;
}
