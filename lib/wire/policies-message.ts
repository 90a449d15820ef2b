// Converts the full set of policies to and from its protobuf message. A digest shows that the set is intact.

import { create } from '@bufbuild/protobuf';
import { type Policies, PoliciesSchema } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import { Problem } from '../runtime/problem.ts';
import { digestOf } from './digest.ts';
import { readInteger } from './field.ts';

/** All policies that are active together. */
export type PolicyRevision = {
  /** The revision number, which starts at 1 and increases. */
  readonly revision: number;
  /** One JSON text per resource. */
  readonly documents: readonly string[];
};

/** Maximum size of a message to a sidecar, enough for thousands of policies. */
export const MAX_RESPONSE_BYTES = 16 * 2 ** 20;

/** The overhead of a message, and of each document in it. */
const FRAME_BYTES = 1_024;
const DOCUMENT_FRAME_BYTES = 8;

/** The maximum total size of all documents in one revision, as measured by `sizeOf`. */
export const MAX_POLICIES_BYTES = MAX_RESPONSE_BYTES - FRAME_BYTES;

/** Returns the encoded size of a document in bytes. */
export function sizeOf(document: string): number {
  return Buffer.byteLength(document) + DOCUMENT_FRAME_BYTES;
}

/** Encodes the policies with their digest. */
export function toPoliciesMessage({ revision, documents }: PolicyRevision): Policies {
  return create(PoliciesSchema, {
    revision: BigInt(revision),
    digest: digestOf(documents),
    documents: [...documents],
  });
}

/**
 * Decodes the policies.
 *
 * @throws Problem (INVALID) if they do not match the digest.
 */
export function readPolicies({ revision, digest, documents }: Policies): PolicyRevision {
  if (digest !== digestOf(documents)) throw new Problem('INVALID', 'digest does not match the documents');
  return { revision: readInteger('revision', revision, 1), documents };
}
