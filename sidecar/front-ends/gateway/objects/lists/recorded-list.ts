// Continues a caller's list from the records of its objects, each of which is fetched by its id.

import { Problem } from '../../../../../lib/runtime/problem.ts';
import { type JsonObject, textOf } from '../../../../protocol/json/json.ts';
import { MAX_RESULT_BYTES } from '../../../../transport/buffered-response.ts';
import { createdMsOf, idOf } from '../object-fields.ts';
import { type ListPosition, pageFrom } from './list-position.ts';
import { type ListSource, TOO_LARGE } from './list-source.ts';

/** The start of an id that tells its kind, such as `batch_`. */
const KIND = /^[a-z]+_/;
const GOOGLE_ID = /^[a-z\d-]+$/;
/** An object that was fetched for its time is kept for its page, unless it is larger than this. */
const MAX_KEPT_BYTES = 8 * 1_024;

/** When the objects of one list were created; NaN for an id that the list does not have. Entries may be evicted. */
export type CreationTimes = { get(id: string): number | undefined; set(id: string, createdMs: number): void };

type Fetched = Awaited<ReturnType<ListSource['object']>>;

export class RecordedList {
  readonly #source: ListSource;
  readonly #times: CreationTimes;
  readonly #dated = new Map<string, number>();
  readonly #undated: string[] = [];
  readonly #kept = new Map<string, Fetched>();

  /** `ids` are those of all of the caller's objects, in any list. `samples` are some objects of this list. */
  constructor(
    source: ListSource,
    times: CreationTimes,
    ids: readonly string[],
    samples: readonly JsonObject[],
  ) {
    this.#source = source;
    this.#times = times;
    for (const id of ids.filter(toKindTest(samples))) {
      const createdMs = times.get(id);
      if (createdMs === undefined) this.#undated.push(id);
      else this.#dated.set(id, createdMs);
    }
  }

  /** The number of requests that it takes to order the objects. */
  get cost(): number {
    return this.#undated.length;
  }

  /** Returns the first page from `from` of which `select` keeps an object, or else the last one. Rejects as ListSource does. */
  async pageAt(
    from: ListPosition,
    size: number,
    select: (objects: readonly JsonObject[]) => Promise<JsonObject[]>,
  ): Promise<{ readonly items: JsonObject[]; readonly next: ListPosition | undefined }> {
    for (const id of this.#undated.splice(0)) await this.#fetch(id);
    const { ids, next } = pageFrom(from, this.#dated, size);
    const objects: JsonObject[] = [];
    let bytes = 0;
    for (const id of ids) {
      const fetched = this.#kept.get(id) ?? (await this.#fetch(id));
      bytes += fetched?.bytes ?? 0;
      if (bytes > MAX_RESULT_BYTES) throw new Problem('UNAVAILABLE', TOO_LARGE);
      if (fetched !== undefined) objects.push(fetched.object);
    }
    const items = await select(objects);
    return items.length > 0 || next === undefined ? { items, next } : this.pageAt(next, size, select);
  }

  async #fetch(id: string): Promise<Fetched> {
    const fetched = await this.#source.object(id);
    const createdMs = fetched === undefined ? Number.NaN : createdMsOf(fetched.object);
    this.#dated.set(id, createdMs);
    this.#times.set(id, createdMs);
    if (fetched !== undefined && fetched.bytes <= MAX_KEPT_BYTES) this.#kept.set(id, fetched);
    return fetched;
  }
}

/** Records do not say in which list an object is. The returned test excludes the ids that cannot be in that of `samples`. */
function toKindTest(samples: readonly JsonObject[]): (id: string) => boolean {
  if (samples.some(({ id, name }) => id === undefined && textOf(name).includes('/')))
    return (id) => GOOGLE_ID.test(id);
  const [kind, ...others] = new Set(samples.map((sample) => KIND.exec(idOf(sample) ?? '')?.[0]));
  return (id) => kind === undefined || others.length > 0 || id.startsWith(kind);
}
