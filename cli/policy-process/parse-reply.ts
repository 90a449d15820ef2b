// The reply format of the policy parser process. It is split into pieces so that it can be deserialized incrementally.

import { deserialize, serialize } from 'node:v8';
import type { Policy } from '../../core/policy/policy.ts';
import type { ParsedGroup } from '../policy/policy-yaml.ts';

/**
 * The serialized pieces of one group. The first piece is the group without its policies, and the remaining pieces
 * contain the policies. V8 serialization is used because JSON cannot represent Infinity.
 */
type Pieces = readonly [group: Buffer, ...policies: Buffer[]];

const POLICIES_IN_PIECE = 100;

/** The number of bytes to deserialize in one step. A step takes a few milliseconds. */
const BYTES_PER_STEP = 128 * 1_024;

/** The bytes to write to standard output. */
export function toParseReply(groups: readonly ParsedGroup[]): Buffer {
  return serialize(groups.map(toPieces));
}

function toPieces(group: ParsedGroup): Pieces {
  if (group.load.kind === 'broken') return [serialize(group)];
  const { policies } = group.load;
  const pieces = Array.from({ length: Math.ceil(policies.length / POLICIES_IN_PIECE) }, (_, at) =>
    serialize(policies.slice(at * POLICIES_IN_PIECE, (at + 1) * POLICIES_IN_PIECE)),
  );
  return [serialize({ ...group, load: { ...group.load, policies: [] } }), ...pieces];
}

/** Deserializes the groups in a reply, which must come from the same build. */
export function* readParseReply(reply: Buffer): Generator<undefined, ParsedGroup[]> {
  const groups: ParsedGroup[] = [];
  let bytes = 0;
  for (const pieces of deserialize(reply) as Pieces[]) {
    const values: unknown[] = [];
    for (const piece of pieces) {
      values.push(deserialize(piece));
      bytes += piece.length;
      if (bytes < BYTES_PER_STEP) continue;
      bytes = 0;
      yield;
    }
    const [{ load, identities }, ...policies] = values as [ParsedGroup, ...Policy[][]];
    groups.push({ identities, load: load.kind === 'loaded' ? { ...load, policies: policies.flat() } : load });
  }
  return groups;
}
