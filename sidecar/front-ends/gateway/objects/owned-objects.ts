// The rules for objects that have an owner: only their creator may name them, and a list shows only the caller's.
//
// Invariant: the end of a record shares nothing. A file's or a cache's ends after the object, and nobody may use a job
// that has no owner.

import { SharedCapacity } from '../../../../core/common/caller-share.ts';
import type { Denial } from '../../../../core/denial/denial.ts';
import type { Clock } from '../../../../lib/runtime/clock.ts';
import { type JsonObject, mapOf } from '../../../protocol/json/json.ts';
import type { Crossing } from '../../http/boundary.ts';
import type { KeyRoute, KeyRouteKind } from '../../http/key-routes.ts';
import { passExtension } from './cache-extension.ts';
import type { CheckedRequest } from './checked-body.ts';
import { chosenIdOf, isMiddleOfFile, pieceOf } from './file-pieces.ts';
import { findInJoinedFile } from './joined-file.ts';
import { OwnedLists } from './lists/owned-lists.ts';
import { INPUT_NOT_CHECKED, JOB_WITHOUT_OWNER, NOT_OWNED } from './object-denials.ts';
import { batchOfResult, createdIdOf, obsoleteMsOf, resultFilesOf } from './object-fields.ts';
import { OwnedResponses } from './owned-responses.ts';
import type { Owners } from './owners.ts';
import { PassingUploads } from './passing-uploads.ts';
import { ResultFiles } from './result-files.ts';

const MAX_BUFFERED_BYTES = 64 * 2 ** 20;
const CREATING: ReadonlySet<KeyRouteKind> = new Set(['create', 'upload', 'complete', 'batch']);

/** Each method rejects with a Problem if it needs a record while the store is unavailable. */
export class OwnedObjects {
  readonly #owners: Owners;
  readonly #lists: OwnedLists;
  readonly #results: ResultFiles;
  readonly #uploads = new PassingUploads();
  readonly #memory = new SharedCapacity(MAX_BUFFERED_BYTES);

  constructor(owners: Owners, clock: Clock) {
    this.#owners = owners;
    this.#lists = new OwnedLists(owners, clock);
    this.#results = new ResultFiles(owners);
  }

  /** Whether one of these objects belongs to another user. */
  async hasForeign(user: string, ids: readonly string[]): Promise<boolean> {
    const batches = ids.flatMap((id) => batchOfResult(id) ?? []);
    return [...(await this.#owners.find([...ids, ...batches])).values()].some((owner) => owner !== user);
  }

  async denialOf(crossing: Crossing, { route, body }: CheckedRequest): Promise<Denial | undefined> {
    const { kind, id } = route;
    const { user } = crossing.caller;
    // A file may have any content. Its references count only if it becomes the input of a batch.
    if (kind === 'upload') return this.#denialOfName(crossing, body);
    if (body.kind === 'unreadable') return kind === 'opened' ? undefined : body.denial;
    const ids = [...body.references.owned, ...(id === undefined ? [] : [id])];
    if (ids.length === 0) return undefined;
    if (await this.hasForeign(user, ids)) return NOT_OWNED;
    const jobs = jobsAmong(ids, route);
    if ((await this.#owners.find(jobs)).size < jobs.length) return JOB_WITHOUT_OWNER;
    const isUnchecked = kind === 'batch' && (await this.#owners.find(ids.map(toUncheckedKey))).size > 0;
    return isUnchecked ? INPUT_NOT_CHECKED : undefined;
  }

  /** A record outlasts a file that has expired, so a new file with its name would belong to the earlier owner. */
  async #denialOfName(crossing: Crossing, body: CheckedRequest['body']): Promise<Denial | undefined> {
    const id = body.kind === 'read' ? chosenIdOf(crossing, body.decoded) : undefined;
    return id !== undefined && (await this.hasForeign(crossing.caller.user, [id])) ? NOT_OWNED : undefined;
  }

  /** Passes a request that `denialOf` allows. If it rejects, the caller has learned no new id. */
  async pass(crossing: Crossing, request: CheckedRequest): Promise<void> {
    const { user } = crossing.caller;
    const { kind, id = '', life } = request.route;
    const owners = this.#owners;
    const toResponses = () => new OwnedResponses(crossing, this.#memory.shareOf(user));
    if (CREATING.has(kind)) return this.#passCreation(crossing, request, toResponses());
    if (kind === 'list')
      return this.#lists.pass(crossing, this.#memory.shareOf(user), life, (batches) =>
        this.#results.recordListed(batches, user, toResponses()),
      );
    if (kind === 'delete') return toResponses().passAndRecord(() => this.#release(id));
    if (kind === 'poll')
      return toResponses().passAndRecord((job) => this.#results.recordPolled(job, user, toResponses()));
    const mayExtend = life === 'cache' && crossing.messages.request.method === 'PATCH';
    if (mayExtend && (await owners.find([id])).has(id))
      return passExtension({ id, user, owners, responses: toResponses() });
    crossing.pass(crossing.messages, crossing.target);
  }

  /** When the record of the object that this route has created is obsolete, if ever. */
  #obsoleteMsOf({ kind, life }: KeyRoute, response: JsonObject): number | undefined {
    if (kind === 'upload' || kind === 'complete' || life === 'cache') return obsoleteMsOf(response);
    return life === 'job' ? this.#owners.jobObsoleteMs : undefined;
  }

  async #passCreation(crossing: Crossing, request: CheckedRequest, responses: OwnedResponses): Promise<void> {
    const { user } = crossing.caller;
    const { kind } = request.route;
    const isPassing =
      kind === 'upload' && (request.body.kind === 'unreadable' || pieceOf(crossing) !== undefined);
    const finishSearch = isPassing ? await this.#uploads.follow(crossing) : undefined;
    const mayBeUnchecked = isPassing || (await this.#isUnchecked(user, request));
    const records = mayBeUnchecked ? 2 : 1;
    const reservation = await this.#owners.reserve(user, isMiddleOfFile(crossing) ? 0 : records);
    const record = async (response: JsonObject): Promise<void> => {
      const named = finishSearch?.();
      const created = createdIdOf(response);
      if (created === undefined) return;
      const isUnchecked = named === undefined ? mayBeUnchecked : await this.#mayHaveForeign(user, named);
      // The mark comes first, so that a file never has an owner without it.
      const keys = [...(isUnchecked ? [toUncheckedKey(created)] : []), created];
      const obsoleteMs = this.#obsoleteMsOf(request.route, response);
      await this.#owners
        .claimCreated(keys, { user, obsoleteMs }, reservation)
        .then(() => this.#owners.claimUnowned(resultFilesOf(response), user))
        .catch(async (error: unknown) => {
          if (await responses.remove(created)) void this.#release(created);
          throw error;
        });
      await this.#checkJoinedFile(crossing, created, response);
    };
    try {
      await responses.passCreation(record);
    } finally {
      void reservation.release();
    }
  }

  /** Removes the mark of a batch's input that was uploaded in parts, if it refers to no other user's objects. */
  async #checkJoinedFile(crossing: Crossing, id: string, { file }: JsonObject): Promise<void> {
    const named = mapOf(file).purpose === 'batch' ? await findInJoinedFile(crossing, id) : undefined;
    if (named !== undefined && !(await this.#mayHaveForeign(crossing.caller.user, named)))
      await this.#owners.release(toUncheckedKey(id));
  }

  /** Never rejects, because a new file needs its owner even if this lookup fails. */
  #mayHaveForeign(user: string, ids: ReadonlySet<string>): Promise<boolean> {
    return this.hasForeign(user, [...ids]).catch(() => true);
  }

  async #release(id: string): Promise<void> {
    await Promise.all([id, toUncheckedKey(id)].map((key) => this.#owners.release(key)));
  }

  /** Whether the request creates a file whose content may refer to the objects of other users. */
  async #isUnchecked(user: string, { route: { kind }, body }: CheckedRequest): Promise<boolean> {
    if (kind !== 'upload') return kind === 'complete';
    return body.kind === 'unreadable' || this.hasForeign(user, [...body.references.owned]);
  }
}

/** The jobs among the objects that a request names. Only Vertex AI names one in the body, to poll an operation. */
function jobsAmong(ids: readonly string[], { kind, id, life }: KeyRoute): readonly string[] {
  return life === 'job' ? ids.filter((each) => kind === 'call' || each === id) : [];
}

/** The key of the record that forbids a file as the input of a batch. */
function toUncheckedKey(file: string): string {
  return `unchecked/${file}`;
}
