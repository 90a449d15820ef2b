// Reads the requests of a resumable upload at Gemini, which all have the same path.

import { hash } from 'node:crypto';
import { mapOf, parseExactly } from '../../../protocol/json/json.ts';
import { fieldValue } from '../../../transport/http1/fields.ts';
import type { Crossing } from '../../http/boundary.ts';
import { idOf } from './object-fields.ts';

/** The request that starts an upload only describes the file, so a larger body is content. */
const MAX_DESCRIPTION_BYTES = 64 * 1_024;

/** `upload` identifies the upload, and has a bounded length. */
type FilePiece = { readonly upload: string; readonly offset: string | undefined; readonly isLast: boolean };

/** Describes a request that continues an upload; undefined for any other, and for one that has the whole file. */
export function pieceOf({
  caller,
  messages: { request },
  target,
  upstream,
}: Crossing): FilePiece | undefined {
  const offset = fieldValue(request.fields, 'x-goog-upload-offset');
  const command = fieldValue(request.fields, 'x-goog-upload-command') ?? '';
  if (!continuesUpload(target) || (offset === '0' && command === 'upload, finalize')) return undefined;
  const upload = hash('sha256', JSON.stringify([caller.user, upstream.name, uploadIdsOf(target)]));
  return { upload, offset, isLast: command.includes('finalize') };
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

function continuesUpload(target: Crossing['target']): boolean {
  return uploadIdsOf(target).length > 0;
}

function uploadIdsOf({ pathAndQuery }: Crossing['target']): string[] {
  return new URLSearchParams(pathAndQuery.replace(/^[^?]*/, '')).getAll('upload_id');
}
