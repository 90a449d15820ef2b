// Reads the stored objects that a provider returns. Providers name the same things differently.

import { DAY_MS } from '../../../../core/common/time-units.ts';
import { type JsonObject, mapOf, mapsOf, textOf } from '../../../protocol/json/json.ts';

const ID = /(?:^|\/)([\w-]{1,200})$/;
const VIDEO_URI = /\/files\/([\w-]{1,200})(?![\w-])/;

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

/** The files that a Veo operation has generated at Gemini. */
export function videosOf({ response }: JsonObject): string[] {
  const { generatedSamples } = mapOf(mapOf(response).generateVideoResponse);
  return mapsOf(generatedSamples).flatMap(({ video }) => VIDEO_URI.exec(textOf(mapOf(video).uri))?.[1] ?? []);
}

/** Whether a file may be the result of a job. It then gets its owner only when that job is polled. */
export function mayBeResult({ purpose, name, source }: JsonObject): boolean {
  return (
    GENERATED_PURPOSE.test(textOf(purpose)) || (textOf(name).startsWith('files/') && source !== 'UPLOADED')
  );
}
