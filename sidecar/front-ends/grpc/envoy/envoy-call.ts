// Converts Envoy's descriptors to a call. The result gives the capacity needed to allow the call, and the amount to
// charge.

import { create } from '@bufbuild/protobuf';
import { UNKNOWN } from '../../../../core/call/call.ts';
import { type CallCost, STRENGTHS } from '../../../../core/call/cost.ts';
import { countedTokens } from '../../../../core/call/counted-tokens.ts';
import { type CostVector, UNIT_INDEX } from '../../../../core/call/unit.ts';
import type { Usage } from '../../../../core/call/usage.ts';
import { actualOf } from '../../../../core/decide/settlement.ts';
import type { Denial } from '../../../../core/denial/denial.ts';
import { costMicros } from '../../../../core/prices/bill.ts';
import type {
  RateLimitDescriptor,
  RateLimitRequest,
} from '../../../../proto/gen/envoy/service/ratelimit/v3/rls_pb.ts';
import { CallKind, type Call as CallMessage, CallSchema } from '../../../../proto/gen/flyball/v1/call_pb.ts';
import type { CallSettlement } from '../../../call/allowed-call.ts';
import type { CallRequest } from '../../../call/call-request.ts';
import { identityInvalid, malformed } from '../../../call/denials.ts';
import type { UserProof } from '../../../identity/prove-user.ts';
import { type ReadingContext, readCall } from '../call-request.ts';
import { FieldProblems } from '../field-problems.ts';

const NO_REPORT =
  'The proxy has not declared that it reports tokens: add a descriptor with the unit total_tokens and 0 hits, and report the tokens when the call ends.';

export type EnvoyCall = {
  /**
   * The kind of call, by the units of its descriptors' hits.
   * - request: has `requests` hits. It is decided, and charged only if it is allowed.
   * - report: has hits in other units. These were already consumed, so they are always charged.
   * - total: has only `total_tokens` hits. It is a report if one is pending, and otherwise an estimate before a call.
   * - check: has no hits, and is not charged.
   */
  readonly kind: 'request' | 'report' | 'total' | 'check';
  readonly wanted: Pick<CallRequest, 'call' | 'cost' | 'metering' | 'isUnbounded' | 'why'>;
  readonly use: CallSettlement & { readonly actual: CostVector };
};

type InvalidCall = { readonly kind: 'invalid'; readonly denial: Denial };

const NAME_KEYS: readonly string[] = ['agent', 'user', 'session', 'tool', 'model', 'upstream'];

/** The key prefix for tags: the descriptor entry `tag:NAME` sets the tag NAME. */
const TAG = 'tag:';

/** The valid values of the `unit` descriptor entry. That entry specifies what the descriptor's hits count. */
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

/** Hits by unit. Units that appear in no descriptor are omitted. */
type Hits = Partial<Record<(typeof HIT_UNITS)[number], number>>;

type DescribedCall = {
  /** Descriptor entry values by key: NAME_KEYS and tags. */
  readonly names: Record<string, string>;
  readonly hits: Hits;
};

/** Returns the user token, which is the descriptor entry whose key is `name`, the name of the token's header. */
export function findToken(request: RateLimitRequest | undefined, name: string): string | undefined {
  for (const { entries } of request?.descriptors ?? [])
    for (const { key, value } of entries) if (key === name && value !== '') return value;
  return undefined;
}

/** Never throws. `request` is undefined if its bytes could not be decoded. */
export function readEnvoyCall(
  request: RateLimitRequest | undefined,
  context: ReadingContext,
  proof: UserProof,
): EnvoyCall | InvalidCall {
  if (request === undefined) return invalid('the message is not a RateLimitRequest');
  const problems = new FieldProblems();
  const described = readDescriptors(request, problems);
  const { hits } = described;
  const usage = toUsage(hits);
  const read = readCall({ call: toCallMessage(described, usage) }, context, problems, proof);
  if (read.kind === 'foreign-caller') return { kind: 'invalid', denial: identityInvalid(read.problem) };
  if (read.kind === 'invalid') {
    const [{ field = '', description = '' } = {}] = problems.found;
    return invalid(`${field.replace('call.', '')} ${description}`);
  }
  const { call, cost, metering } = read.requested;
  const requests = hits.requests ?? 0;
  const price = call.kind === 'LLM' ? context.prices.of(call.model) : undefined;
  const spendMicros = hits.cost_micros ?? (usage && price && costMicros(price, usage));
  const actual = actualOf(usage ? { kind: 'used', tokens: countedTokens(usage), spendMicros } : COUNTED);
  actual[UNIT_INDEX.Requests] = requests;
  actual[UNIT_INDEX.ToolCalls] = call.kind === 'Tool' ? requests : 0;
  actual[UNIT_INDEX.ComputeSeconds] = hits.compute_ms ?? 0;
  return {
    kind: kindOf(hits),
    // Envoy cannot lower the output cap of a call.
    wanted: {
      call,
      cost: withRequests(cost, requests),
      metering,
      isUnbounded: call.kind === 'LLM',
      why: metering === 'unreadable' ? NO_REPORT : undefined,
    },
    use: { ...COMPLETE, actual, usage, spendMicros, isPriceGuessed: call.isPriceGuessed },
  };
}

const COUNTED = { kind: 'counted' } as const;

const COMPLETE = {
  outcome: 'complete',
  status: 0,
  failure: undefined,
  estimated: false,
  estimateError: undefined,
  isUnseen: true,
} as const;

function invalid(problem: string): InvalidCall {
  return { kind: 'invalid', denial: malformed(`In the proxy's rate limit request, ${problem}.`) };
}

function kindOf(hits: Hits): EnvoyCall['kind'] {
  if ((hits.requests ?? 0) > 0) return 'request';
  if (!Object.values(hits).some((amount) => amount > 0)) return 'check';
  return Object.keys(hits).join() === 'total_tokens' ? 'total' : 'report';
}

/**
 * Converts hits to usage, or returns undefined if no descriptor counts tokens or dollars. Any unattributed part of a
 * token total counts as output tokens, which are the most expensive.
 */
function toUsage({ requests: _, compute_ms: __, ...hits }: Hits): Usage | undefined {
  if (Object.keys(hits).length === 0) return undefined;
  const { input_tokens: inputTokens = 0, output_tokens: output = 0, total_tokens: total = 0 } = hits;
  const { cache_read_tokens: cacheReadTokens = 0, cache_write_tokens: cacheWriteTokens = 0 } = hits;
  const outputTokens = Math.max(output, total - inputTokens - cacheReadTokens - cacheWriteTokens);
  return { inputTokens, cacheReadTokens, cacheWriteTokens, outputTokens };
}

/**
 * Builds the call to check. Each amount is at least 1, because a cost of 0 would pass an exhausted limit. The excess is
 * refunded when `use` is charged.
 */
function toCallMessage({ names, hits }: DescribedCall, usage: Usage | undefined): CallMessage {
  const message = create(CallSchema, { ...names, kind: CallKind.HTTP, estimated: true });
  for (const [key, value] of Object.entries(names))
    if (key.startsWith(TAG)) message.tags[key.slice(TAG.length)] = value;
  if (names.tool !== undefined) message.kind = CallKind.TOOL;
  else if (names.model !== undefined || usage !== undefined) message.kind = CallKind.LLM;
  message.model ||= UNKNOWN;
  if (usage !== undefined) {
    message.inputTokens = atLeastOne(countedTokens(usage).input);
    message.maxOutputTokens = atLeastOne(usage.outputTokens);
  }
  if (hits.cost_micros !== undefined) message.costMicros = atLeastOne(hits.cost_micros);
  if (hits.compute_ms !== undefined) message.computeMs = atLeastOne(hits.compute_ms);
  return message;
}

function atLeastOne(amount: number): bigint {
  return BigInt(Math.max(1, amount));
}

function withRequests(one: CallCost, requests: number): CallCost {
  if (requests === 1) return one;
  const cost = Array.from(one);
  for (const block of STRENGTHS) {
    for (const unit of [UNIT_INDEX.Requests, UNIT_INDEX.ToolCalls])
      cost[block + unit] = (one[block + unit] ?? 0) * requests;
  }
  return cost;
}

// Parses Envoy's descriptors. Together they describe one call: their entries identify it, and their hits are its
// amounts.

/**
 * Entries with unknown keys are ignored. If several descriptors share a unit, the largest value is used, because a
 * proxy sends the same hits with each. Validation errors are added to `problems`.
 */
function readDescriptors(request: RateLimitRequest, problems: FieldProblems): DescribedCall {
  const described: DescribedCall = { names: {}, hits: {} };
  if (request.descriptors.length === 0) problems.add('descriptors', 'must not be empty');
  for (const descriptor of request.descriptors) {
    addNames(described.names, descriptor, problems);
    const given = descriptor.entries.find(({ key }) => key === 'unit')?.value ?? 'requests';
    const unit = HIT_UNITS.find((each) => each === given);
    const amount = problems.amount('hits_addend', hitsOf(descriptor, request)) ?? 0;
    if (unit === undefined) problems.add('unit', `must be one of ${HIT_UNITS.join(', ')}`);
    else described.hits[unit] = Math.max(described.hits[unit] ?? 0, amount);
  }
  return described;
}

function addNames(names: DescribedCall['names'], { entries }: RateLimitDescriptor, problems: FieldProblems) {
  for (const { key, value } of entries) {
    // Tag names are caller input, which error messages never quote.
    const field = key.startsWith(TAG) ? 'a tag' : NAME_KEYS.find((each) => each === key);
    if (field === undefined || value === '') continue;
    if ((names[key] ?? value) !== value)
      problems.add(field, 'has conflicting values; a request must describe a single call');
    names[key] = value;
  }
}

/**
 * Returns a descriptor's hits. Negative hits (a refund) count as 0, because there is no proof that they were ever
 * charged.
 */
function hitsOf({ hitsAddend, isNegativeHits }: RateLimitDescriptor, request: RateLimitRequest): bigint {
  return isNegativeHits ? 0n : (hitsAddend ?? BigInt(Math.max(1, request.hitsAddend)));
}
