// Reads the stored objects that a provider returns. Providers name the same things differently.

import { DAY_MS } from '../../../../core/common/time-units.ts';
import { type JsonObject, mapOf, textOf } from '../../../protocol/json/json.ts';

const ID = /(?:^|\/)([\w-]{1,200})$/;

/** The purposes of the files that OpenAI and Mistral write themselves. */
const GENERATED_PURPOSE = /_output$|_error$|[-_]results?$/;

/** The id of an object; undefined if it has none. Google's resource names end in it. */
export function idOf(object: JsonObject): string | undefined {
  return ID.exec(textOf(object.id ?? object.request_id ?? object.batch_id ?? object.name))?.[1];
}

/** A record outlasts its object by this long, because the provider's clock may differ. */
const KEPT_MS = DAY_MS;

/**
 * When the record of a file or a cache is obsolete; undefined if the object does not expire. It must not be used for a
 * vector store or a video, which outlast their `expires_at`.
 */
export function obsoleteMsOf(response: JsonObject): number | undefined {
  const object = response.file === undefined ? response : mapOf(response.file);
  const { expirationTime, expireTime, expires_at: seconds } = object;
  const expiresMs =
    typeof seconds === 'number' ? seconds * 1_000 : Date.parse(textOf(expirationTime ?? expireTime));
  return expiresMs > 0 && Number.isSafeInteger(expiresMs + KEPT_MS) ? expiresMs + KEPT_MS : undefined;
}

/** When the provider has created an object, in Unix milliseconds; NaN if it does not say. */
export function createdMsOf({ created_at: created, createTime, metadata }: JsonObject): number {
  if (typeof created === 'number') return created * 1_000;
  return Date.parse(textOf(created ?? createTime ?? mapOf(metadata).createTime));
}

/** The object that a response says was created. For an upload, that is its file once there is one. */
export function createdIdOf(response: JsonObject): string | undefined {
  return idOf(mapOf(response.file)) ?? idOf(response);
}

/** The files to which the provider has written the results of a batch. */
export function resultFilesOf(batch: JsonObject): string[] {
  const { responsesFile } = mapOf(batch.response ?? mapOf(batch.metadata).output);
  const files = [
    batch.output_file_id,
    batch.error_file_id,
    batch.output_file,
    batch.error_file,
    responsesFile,
  ];
  return files.flatMap((file) => ID.exec(textOf(file))?.[1] ?? []);
}

/** The batch after which Gemini has named this result file; undefined for any other id. */
export function batchOfResult(id: string): string | undefined {
  return /^batch-(.+)/.exec(id)?.[1];
}

/**
 * Whether an object may belong to a caller although no owner was found. The provider writes some files itself. Google
 * also lets a caller omit fields from a list, such as the id or the source of a file.
 */
export function mayBeUnrecorded(object: JsonObject): boolean {
  const { purpose, downloadable, name, source } = object;
  return (
    idOf(object) === undefined ||
    GENERATED_PURPOSE.test(textOf(purpose)) ||
    downloadable === true ||
    (textOf(name).startsWith('files/') && source !== 'UPLOADED')
  );
}
