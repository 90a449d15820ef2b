// Searches a file from OpenAI's Uploads API. Its parts arrive in any order, so only the provider has the whole of it.

import { SharedCapacity } from '../../../../core/common/caller-share.ts';
import { runToCompletion } from '../../../../lib/runtime/slices.ts';
import { BufferedResponse } from '../../../transport/buffered-response.ts';
import type { Crossing } from '../../http/boundary.ts';
import { toDownload } from './follow-ups.ts';
import { UploadSearch } from './upload-search.ts';

/** Azure allows the largest input for a batch. */
const MAX_BYTES = 2 ** 30;

/** Downloads the file that `crossing` has created. Returns the objects that it refers to, or undefined if they are unknown. */
export async function findInJoinedFile(
  crossing: Crossing,
  id: string,
): Promise<ReadonlySet<string> | undefined> {
  const download = toDownload(crossing, id);
  if (download === undefined) return undefined;
  const search = new UploadSearch({ isStrict: false });
  const ended = Promise.withResolvers<string>();
  const response = new SearchedResponse(search, ended.resolve);
  crossing.pass({ ...download.messages, response }, download.target);
  await ended.promise;
  return response.status === 200 && response.isWhole && search.length > 0
    ? runToCompletion(search.flush())
    : undefined;
}

/** Searches its body instead of buffering it. */
class SearchedResponse extends BufferedResponse {
  readonly #search: UploadSearch;

  constructor(search: UploadSearch, ended: (how: string) => void) {
    super(new SharedCapacity(0).shareOf(''), { overflowed: () => undefined, ended });
    this.#search = search;
  }

  override write(data: Buffer): void {
    runToCompletion(this.#search.read([data]));
    if (this.#search.length > MAX_BYTES) this.destroy();
  }
}
