// Records the owner of the files to which a provider writes a job's results. A batch names them even after they are
// gone, and only their own descriptions say when they expire.

import { BoundedMap } from '../../../../core/common/bounded-map.ts';
import type { JsonObject } from '../../../protocol/json/json.ts';
import { detached } from '../../../transport/http1/fields.ts';
import { batchOfResult, obsoleteMsOf, resultFilesOf, videosOf } from './object-fields.ts';
import type { OwnedResponses } from './owned-responses.ts';
import type { Owners } from './owners.ts';

const MAX_GONE = 50_000;

/** Each method takes jobs that belong to `user`, and rejects with a Problem if the store is unavailable or full. */
export class ResultFiles {
  readonly #owners: Owners;
  /** The files that the provider no longer has, so that not every list asks for them again. */
  readonly #gone = new BoundedMap<true>(MAX_GONE);

  constructor(owners: Owners) {
    this.#owners = owners;
  }

  /** Also looks up the files that have a record, because an earlier lookup may have failed. */
  async recordPolled(job: JsonObject, user: string, responses: OwnedResponses): Promise<void> {
    // Gemini keeps a video for less time than a job has its owner.
    for (const id of videosOf(job))
      await this.#owners.claim(id, { user, obsoleteMs: this.#owners.jobObsoleteMs });
    const ids = resultFilesOf(job);
    const found = await this.#owners.find(ids);
    for (const id of ids) {
      if (!found.has(id)) await this.#recordNew(id, user, responses);
      else if (found.get(id) === user) await this.#update(id, user, responses);
    }
  }

  /** Looks up only the files that have no record. */
  async recordListed(batches: readonly JsonObject[], user: string, responses: OwnedResponses): Promise<void> {
    const ids = batches.flatMap(resultFilesOf).filter((id) => !this.#gone.has(id));
    const found = await this.#owners.find(ids);
    for (const id of ids) if (!found.has(id)) await this.#recordNew(id, user, responses);
  }

  async #recordNew(id: string, user: string, responses: OwnedResponses): Promise<void> {
    const file = await responses.describe(id);
    if (file === 'gone') return void this.#gone.setNewest(detached(id), true);
    // Gemini keeps a result for less time than a job has its owner.
    const defaultMs = batchOfResult(id) === undefined ? undefined : this.#owners.jobObsoleteMs;
    await this.#owners.claim(id, { user, obsoleteMs: obsoleteMsOf(file) ?? defaultMs });
  }

  async #update(id: string, user: string, responses: OwnedResponses): Promise<void> {
    const file = await responses.describe(id);
    if (file === 'gone') return this.#owners.release(id);
    const obsoleteMs = obsoleteMsOf(file);
    // The file has its owner already, so a failure only keeps the record for longer.
    if (obsoleteMs !== undefined) await this.#owners.claim(id, { user, obsoleteMs }).catch(() => undefined);
  }
}
