// Buffers hourly sums until they are stored. The number of rows is bounded, because many names are client-supplied. On
// overflow, names are dropped but amounts are preserved.

import { HOUR_MS } from '../common/time-units.ts';
import {
  addAmounts,
  type Dimension,
  type HourSum,
  type MutableAmounts,
  NO_AMOUNTS,
  toOthers,
} from './hour-sum.ts';

type Names = Readonly<Record<Dimension, string>>;
type Row = Names & { readonly hourMs: number } & MutableAmounts;

/** The dimensions to drop at each level of overflow. Each level may use an additional quarter of `maxRows`. */
const COARSER: readonly (readonly Dimension[])[] = [
  [],
  ['session', 'client'],
  ['tags'],
  ['user', 'tool'],
  ['model', 'upstream'],
];

/** A buffer of at most twice `maxRows` rows, plus one for each hour, namespace and set of labels. */
export class HourSums {
  readonly #maxRows: number;
  #rows = new Map<string, Row>();
  /** The last row used, cached because most calls have the same names as the one before. */
  #last: Row | undefined;

  constructor(maxRows = 4_000) {
    this.#maxRows = maxRows;
  }

  get size(): number {
    return this.#rows.size;
  }

  /** Adds a sum, for example one that a store failed to write. */
  add(sum: HourSum): void {
    addAmounts(this.at(sum, sum.hourMs), sum);
  }

  /** Returns a row's mutable amounts. They are valid until the next `drain`. */
  at(names: Names, wallMs: number): MutableAmounts {
    const hourMs = wallMs - (wallMs % HOUR_MS);
    if (this.#last?.hourMs !== hourMs || !isSame(this.#last, names)) this.#last = this.#find(names, hourMs);
    return this.#last;
  }

  /** Returns all sums and empties the buffer. */
  drain(): HourSum[] {
    const rows = [...this.#rows.values()];
    this.#rows = new Map();
    this.#last = undefined;
    return rows;
  }

  #find(given: Names, hourMs: number): Row {
    const known = this.#rows.get(keyOf(given, hourMs));
    if (known !== undefined) return known;
    let names = given;
    for (const [step, fewer] of COARSER.entries()) {
      names = without(names, fewer);
      const hasRoom = this.#rows.size < this.#maxRows * (1 + step / 4);
      if (hasRoom || this.#rows.has(keyOf(names, hourMs))) return this.#row(names, hourMs);
    }
    return this.#row(without(names, ['agent', 'project', 'claims']), hourMs);
  }

  #row(names: Names, hourMs: number): Row {
    const key = keyOf(names, hourMs);
    const { namespace, agent, user, session, tool, model, upstream, labels, claims, tags } = names;
    const row = this.#rows.get(key) ?? {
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
      ...NO_AMOUNTS,
    };
    this.#rows.set(key, row);
    return row;
  }
}

function without(names: Names, dropped: readonly Dimension[]): Names {
  const fewer = { ...names };
  for (const name of dropped) fewer[name] = toOthers(names[name]);
  return fewer;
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
    a.policies === b.policies
  );
}

/** Names cannot contain control characters, so the separator is unambiguous. */
function keyOf(names: Names, hourMs: number): string {
  const { namespace, agent, user, session, tool, model, upstream, labels, claims, tags } = names;
  return `${hourMs}\n${namespace}\n${agent}\n${user}\n${session}\n${tool}\n${model}\n${upstream}\n${labels}\n${claims}\n${tags}\n${names.project}\n${names.client}\n${names.policies}`;
}
