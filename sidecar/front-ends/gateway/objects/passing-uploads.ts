// Searches the uploads that the gateway does not hold in one piece: those above --max-body, and Gemini's, which arrive in
// several requests.

import { BoundedMap } from '../../../../core/common/bounded-map.ts';
import { inSlices, runToCompletion } from '../../../../lib/runtime/slices.ts';
import { toCoding } from '../../../protocol/content-encoding.ts';
import { fieldValue } from '../../../transport/http1/fields.ts';
import type { Crossing } from '../../http/boundary.ts';
import { pieceOf } from './file-pieces.ts';
import { delimiterOf } from './form-parts.ts';
import { isGoogle } from './readable-json.ts';
import { UploadSearch } from './upload-search.ts';

const MAX_PAUSED_BYTES = 32 * 2 ** 20;
const ENTRY_BYTES = 2_048;

/** An upload between two of its requests. It has no `search` if the gateway may have missed some of its content. */
type PausedUpload = { readonly search?: UploadSearch; readonly bytes: number };

/**
 * Call it once the provider has accepted the request. Returns the objects that the file refers to, or undefined if they
 * are unknown.
 */
export type UploadResult = () => ReadonlySet<string> | undefined;

export class PassingUploads {
  readonly #paused = new BoundedMap<PausedUpload>(MAX_PAUSED_BYTES, ({ bytes }) => ENTRY_BYTES + bytes);

  /** Arranges for the body to be searched as it is sent. Never resolves if the caller disconnects first. */
  async follow(crossing: Crossing): Promise<UploadResult> {
    const { body, connection, request } = crossing.messages;
    const piece = pieceOf(crossing);
    // A request without an offset only asks how much has arrived, or cancels.
    if (piece !== undefined && piece.offset === undefined && request.framing === 0) return () => undefined;
    const search = piece === undefined ? toSearch(crossing) : this.#resume(piece.upload, piece.offset);
    const isEncoded = toCoding(fieldValue(request.fields, 'content-encoding') ?? '') !== 'identity';
    if (search === undefined || isEncoded) return () => undefined;
    // The bytes that wait may be many, so they are searched in slices. The others arrive in small pieces.
    let searchedAhead = body.waitingBytes;
    await new Promise((resolve) => inSlices(search.read(body.peekAll()), connection, resolve));
    body.screen((bytes) => {
      runToCompletion(search.read([bytes.subarray(searchedAhead)]));
      searchedAhead = Math.max(0, searchedAhead - bytes.length);
      return true;
    });
    return () => {
      if (!body.isComplete || body.waitingBytes > searchedAhead) return undefined;
      const owned = runToCompletion(search.flush());
      if (piece?.isLast) this.#paused.delete(piece.upload);
      else if (piece !== undefined)
        this.#paused.setNewest(piece.upload, { search, bytes: search.memoryBytes });
      return owned;
    };
  }

  /** Until the provider accepts this piece, nobody knows how much of it the file has, so no other can continue the search. */
  #resume(upload: string, offset: string | undefined): UploadSearch | undefined {
    const { search } = this.#paused.get(upload) ?? { search: new UploadSearch({ isStrict: true }) };
    this.#paused.setNewest(upload, { bytes: 0 });
    return search !== undefined && String(search.length) === offset ? search : undefined;
  }
}

function toSearch({ messages, upstream }: Crossing): UploadSearch | undefined {
  const contentType = fieldValue(messages.request.fields, 'content-type') ?? '';
  const isStrict = isGoogle(upstream);
  if (isStrict || !/^multipart\//i.test(contentType)) return new UploadSearch({ isStrict });
  const delimiter = delimiterOf(contentType);
  return delimiter === undefined ? undefined : new UploadSearch({ delimiter });
}
