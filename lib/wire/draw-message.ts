// Converts the messages between a cluster and its hub. Field names match those in chunk-messages.ts.

import { parseBucketName } from '../../core/budgets/budget-name.ts';
import type { BucketName } from '../../core/key/durable-usage.ts';
import {
  type ChunkReply,
  type Draw,
  type DrawReply,
  MAX_CHUNKS,
} from '../../core/lease/protocol/chunk-messages.ts';
import type { DrawRequest, DrawResponse } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import { Problem } from '../runtime/problem.ts';
import { readId, readInteger, readList } from './field.ts';

/** The maximum length of a name. It is several times longer than any name that a call can produce. */
const MAX_NAME = 16_384;

/** The maximum message size. It must fit any `Draw` request, because an oversized request would be retried forever. */
export const MAX_DRAW_BYTES = MAX_CHUNKS * 4 * MAX_NAME;

/** Encodes a report or a reply. */
export function toChunkMessage<Part extends { readonly name: BucketName }>({ name, ...rest }: Part) {
  return { ...rest, name: { ...name, key: [...name.key] } };
}

/**
 * Decodes a cluster's lease request.
 *
 * @throws Problem (INVALID, TOO_LARGE) that names the first invalid field.
 */
export function readDraw({ shard, session, isComplete, chunks }: DrawRequest): Draw {
  const reports = readList('chunks', chunks, MAX_CHUNKS).map((chunk) => ({
    ...readChunk(chunk),
    ...readIntegers(chunk, ['level', 'debt', 'wanted', 'lacking']),
  }));
  return { shard, session, isComplete, chunks: reports };
}

/**
 * Decodes a hub's reply.
 *
 * @throws Problem (INVALID) that names the first invalid field.
 */
export function readDrawReply({ session, chunks }: DrawResponse): DrawReply {
  const replies = chunks.map((chunk) => ({
    ...readChunk(chunk),
    ...readIntegers(chunk, ['leasedBefore', 'share', 'elsewhere']),
    ...(chunk.untilMs !== undefined && { untilMs: readInteger('chunks.until_ms', chunk.untilMs) }),
    ...(chunk.refusal !== '' && { refusal: readDenialReason(chunk.refusal) }),
  }));
  return { session, chunks: replies };
}

/** Decodes the reason for a denial. A newer hub may send reasons that this version does not recognize. */
function readDenialReason(text: string): NonNullable<ChunkReply['refusal']> {
  return text === 'period' || text === 'overflow' ? text : 'unknown';
}

/** Decodes the fields common to reports and replies. */
function readChunk(chunk: (DrawRequest | DrawResponse)['chunks'][number]) {
  const name = parseBucketName(chunk.name);
  if (name === undefined || JSON.stringify(name).length > MAX_NAME)
    throw new Problem('INVALID', 'chunks.name is not a valid bucket name, or is too long');
  if (chunk.returned > chunk.leasedTotal)
    throw new Problem('INVALID', 'chunks.returned must not exceed chunks.leased_total');
  const totals = readIntegers(chunk, ['periodEndMs', 'leasedTotal', 'returned', 'most']);
  return { name, holder: readId('chunks.holder', chunk.holder), ...totals };
}

function readIntegers<Field extends string>(
  chunk: NoInfer<Record<Field, number>>,
  fields: readonly Field[],
): Record<Field, number> {
  const entries = fields.map((field) => [field, readInteger(`chunks.${field}`, chunk[field])]);
  return Object.fromEntries(entries) as Record<Field, number>; // The cast is safe: there is one entry for each field.
}
