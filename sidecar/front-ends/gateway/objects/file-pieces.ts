// Reads the requests of a resumable upload at Gemini, which all have the same path.

import { mapOf, parseExactly } from '../../../protocol/json/json.ts';
import { fieldValue } from '../../../transport/http1/fields.ts';
import type { Crossing } from '../../http/boundary.ts';
import { idOf } from './object-fields.ts';

/** The request that starts an upload only describes the file, so a larger body is content. */
const MAX_DESCRIPTION_BYTES = 64 * 1_024;

/** Whether the request continues an upload, and may therefore lack some of the file's content. */
export function isPieceOfFile({ messages: { request }, target }: Crossing): boolean {
  const isWhole =
    fieldValue(request.fields, 'x-goog-upload-offset') === '0' &&
    fieldValue(request.fields, 'x-goog-upload-command') === 'upload, finalize';
  return continuesUpload(target) && !isWhole;
}

/** Whether the request adds content to an upload without finishing it, and so creates no file. */
export function isMiddleOfFile({ messages: { request }, target }: Crossing): boolean {
  return continuesUpload(target) && fieldValue(request.fields, 'x-goog-upload-command') === 'upload';
}

/** The id that the caller has chosen for a new file; undefined if the provider chooses it. */
export function chosenIdOf({ target }: Crossing, body: Buffer): string | undefined {
  if (continuesUpload(target) || body.length > MAX_DESCRIPTION_BYTES) return undefined;
  return idOf(mapOf(mapOf(parseExactly(body.toString())).file));
}

function continuesUpload({ pathAndQuery }: Crossing['target']): boolean {
  return new URLSearchParams(pathAndQuery.replace(/^[^?]*/, '')).has('upload_id');
}
