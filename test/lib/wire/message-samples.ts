// Generators for the core messages that sidecars and owners send.

import * as fc from 'fast-check';
import { createModelCost, createRequestCost } from '../../../core/call/cost.ts';
import { VECTOR_LENGTH } from '../../../core/call/unit.ts';
import { DENY_CLASSES, REASONS } from '../../../core/denial/denial.ts';
import type {
  OwnerReply,
  ReserveReply,
  ReserveRequest,
  SidecarReport,
} from '../../../core/lease/protocol/reserve-messages.ts';

const whole = fc.maxSafeNat();
const from1 = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER });
const anyWhole = fc.integer({ min: Number.MIN_SAFE_INTEGER, max: Number.MAX_SAFE_INTEGER });
const fraction = fc.double({ min: 0, max: 1, noNaN: true });
const uint32 = fc.integer({ min: 0, max: 2 ** 32 - 1 });
const amount = fc.integer({ min: 0, max: 1e15 });
const estimate = amount.map(Math.fround);
const left = fc.double({ min: -1e15, max: 1e15, noNaN: true });
const id = fc.stringMatching(/^[a-zA-Zäöü0-9 /._-]{1,30}$/);
const vector = fc.array(amount, { minLength: VECTOR_LENGTH, maxLength: VECTOR_LENGTH });

const cost = fc.oneof(
  fc.constant(createRequestCost()),
  fc.tuple(amount, amount, amount).map(([input, output, micros]) => {
    const tokens = { input, cacheReads: 0, output };
    const estimate = { learned: tokens, typical: tokens, strict: tokens, known: tokens, outputBounded: true };
    return createModelCost(estimate, {
      learned: micros,
      strict: micros,
      knownLearned: micros,
      knownStrict: micros,
      typical: micros,
    });
  }),
);

const call = fc.record({
  tenant: id,
  agent: id,
  agentListed: fc.boolean(),
  user: id,
  userVerified: fc.boolean(),
  session: id,
  tool: id,
  model: id,
  upstream: id,
  pod: id,
});

const output = fc.record({
  tokens: amount,
  least: amount,
  leastBeside: amount,
  isKept: fc.boolean(),
  price: fc.record({ inputMicros: amount, outputMicrosPerMTok: amount }),
});

const ask: fc.Arbitrary<ReserveRequest> = fc.record({
  id: from1,
  rules: fc.array(id, { minLength: 1, maxLength: 5 }),
  call,
  cost,
  output: fc.option(output, { nil: undefined }),
  metering: fc.constantFrom('complete', 'without-price', 'unreadable'),
  maxHoldMs: uint32,
  hasKnownTimeout: fc.boolean(),
  prefersHold: fc.boolean(),
  callerHash: uint32,
  isRunning: fc.boolean(),
});

export const reports: fc.Arbitrary<SidecarReport> = fc.record({
  shard: fc.nat(63),
  epoch: whole,
  session: uint32,
  seq: from1,
  revision: whole,
  decided: fc.array(from1, { maxLength: 4 }),
  endedBelow: whole,
  reserveRequests: fc.array(ask, { maxLength: 4 }),
  ends: fc.array(fc.record({ id: from1, used: fc.option(vector, { nil: undefined }) }), { maxLength: 4 }),
  progress: fc.array(
    fc.record({ id: from1, usedSoFar: vector, held: fc.option(vector, { nil: undefined }) }),
    {
      maxLength: 4,
    },
  ),
  shares: fc.array(
    fc.record({
      of: fc.option(fc.record({ rule: id, call }), { nil: undefined }),
      bucket: whole,
      session: whole,
      acked: whole,
      leasedTotal: whole,
      returned: whole,
      level: anyWhole,
      refunded: whole,
      refundAgeMs: whole,
      allowance: fraction,
      typical: amount,
      largest: amount,
      periodEndMs: whole,
      seq: whole,
      refilled: whole,
      refilledKnown: whole,
      spentUnknown: whole,
      margin: fc.option(fc.record({ held: whole, typical: estimate, peak: estimate }), { nil: undefined }),
      isIdle: fc.boolean(),
      persists: fc.boolean(),
      isOver: fc.boolean(),
    }),
    { maxLength: 4 },
  ),
  equalAllowances: fc.array(
    fc.record({
      rule: id,
      session: whole,
      acked: whole,
      allowance: fraction,
      isIdle: fc.boolean(),
      silentMs: whole,
      spentBefore: whole,
    }),
    { maxLength: 4 },
  ),
  leaving: fc.boolean(),
  hasReportedRunning: fc.boolean(),
});

const denial = {
  class: fc.constantFrom(...DENY_CLASSES),
  reason: fc.constantFrom(...REASONS),
  waitMs: whole,
  isOverflow: fc.boolean(),
  isStalled: fc.boolean(),
  shortfalls: fc.array(fc.record({ rule: id, remaining: left, requested: amount }), { maxLength: 4 }),
};

const answer: fc.Arbitrary<ReserveReply> = fc.oneof(
  fc.record({
    kind: fc.constant('granted' as const),
    id: from1,
    heldMs: whole,
    asOf: whole,
    limits: fc.array(fc.record({ rule: id, remaining: left }), { maxLength: 4 }),
    outputCap: fc.option(amount, { nil: undefined }),
    shadow: fc.option(fc.record(denial), { nil: undefined }),
  }),
  fc.record({
    kind: fc.constant('refused' as const),
    id: from1,
    heldMs: whole,
    ...denial,
  }),
);

export const replies: fc.Arbitrary<OwnerReply> = fc.record({
  shard: fc.nat(63),
  epoch: whole,
  session: uint32,
  inReplyTo: whole,
  holdsMs: fc.integer({ min: 1, max: 15_000 }),
  closed: fc.array(whole, { maxLength: 4 }),
  equalAllowances: fc.array(
    fc.record({
      rule: id,
      session: whole,
      number: whole,
      allowance: fraction,
      validityMs: whole,
      isLightlyUsed: fc.boolean(),
      silentMs: whole,
    }),
    { maxLength: 4 },
  ),
  reserveReplies: fc.array(answer, { maxLength: 4 }),
  ended: fc.array(from1, { maxLength: 4 }),
  shares: fc.array(
    fc.record({
      bucket: whole,
      session: whole,
      number: whole,
      leasedTotal: whole,
      allowance: fraction,
      share: whole,
      isLightlyUsed: fc.boolean(),
      validityMs: whole,
      elsewhere: whole,
      margin: fc.option(from1, { nil: undefined }),
      deniedUnits: whole,
      denyMs: whole,
      asOf: whole,
      roundWaitMs: whole,
      periodEndMs: whole,
    }),
    { maxLength: 4 },
  ),
});
