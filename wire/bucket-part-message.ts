// Converts the `BucketPart` of a timed lease to and from its protobuf message.

import type { MessageInitShape } from '@bufbuild/protobuf';
import type { BucketPart } from '../core/lease/protocol/old-lease-messages.ts';
import type {
  BucketPartSchema,
  BucketPart as PartMessage,
} from '../proto/gen/flyball/v1/control_service_pb.ts';
import { readWhole } from './field.ts';

/** Encodes a `BucketPart`. */
export function toPartMessage({ milliPerS, burst }: BucketPart): MessageInitShape<typeof BucketPartSchema> {
  return { milliPerS: BigInt(milliPerS), burst: BigInt(burst) };
}

/** Decodes a `BucketPart`; a missing message gives zeros. Throws a Problem (INVALID). */
export function readPart(field: string, message: PartMessage | undefined): BucketPart {
  return {
    milliPerS: readWhole(`${field}.milli_per_s`, message?.milliPerS ?? 0),
    burst: readWhole(`${field}.burst`, message?.burst ?? 0),
  };
}
