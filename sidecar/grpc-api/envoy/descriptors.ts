// Reads Envoy's descriptors. Together they describe one call: their entries name it, and their hits are its amounts.

import type {
  RateLimitDescriptor,
  RateLimitRequest,
} from '../../../proto/gen/envoy/service/ratelimit/v3/rls_pb.ts';
import type { FieldProblems } from '../field-problems.ts';

const NAME_KEYS = ['agent', 'user', 'session', 'tool', 'model', 'upstream'] as const;

/** The values of the entry `unit`, which says what the hits of its descriptor count. */
const HIT_UNITS = [
  'requests',
  'input_tokens',
  'cache_read_tokens',
  'cache_write_tokens',
  'output_tokens',
  'total_tokens',
  'cost_micros',
  'compute_ms',
] as const;

/** The hits by unit. A unit that no descriptor has is absent. */
export type Hits = Partial<Record<(typeof HIT_UNITS)[number], number>>;

export type DescribedCall = {
  readonly names: Partial<Record<(typeof NAME_KEYS)[number], string>>;
  readonly hits: Hits;
};

/**
 * Entries with other keys are ignored. Of several descriptors with one unit the largest counts, because a proxy sends
 * the same hits with each of them. What is wrong is added to `problems`.
 */
export function readDescriptors(request: RateLimitRequest, problems: FieldProblems): DescribedCall {
  const described: DescribedCall = { names: {}, hits: {} };
  if (request.descriptors.length === 0) problems.add('descriptors', 'is empty; send at least one');
  for (const descriptor of request.descriptors) {
    addNames(described.names, descriptor, problems);
    const given = descriptor.entries.find(({ key }) => key === 'unit')?.value ?? 'requests';
    const unit = HIT_UNITS.find((each) => each === given);
    const amount = problems.amount('hits_addend', hitsOf(descriptor, request)) ?? 0;
    if (unit === undefined) problems.add('unit', `is unknown; send one of ${HIT_UNITS.join(', ')}`);
    else described.hits[unit] = Math.max(described.hits[unit] ?? 0, amount);
  }
  return described;
}

function addNames(names: DescribedCall['names'], { entries }: RateLimitDescriptor, problems: FieldProblems) {
  for (const { key, value } of entries) {
    const name = NAME_KEYS.find((each) => each === key);
    if (name === undefined || value === '') continue;
    if ((names[name] ?? value) !== value) problems.add(name, 'has two values; a request describes one call');
    names[name] = value;
  }
}

/** A refund counts as 0: nothing shows that its hits were ever charged. */
function hitsOf({ hitsAddend, isNegativeHits }: RateLimitDescriptor, request: RateLimitRequest): bigint {
  return isNegativeHits ? 0n : (hitsAddend ?? BigInt(Math.max(1, request.hitsAddend)));
}
