// Converts an owner's reply to and from its protobuf message.

import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { DENY_CLASSES, type DenyClass, REASONS, type Reason } from '../../core/denial/denial.ts';
import { waitCausesOf } from '../../core/denial/violation.ts';
import type { OwnerReply, ReserveReply, SharedDenial } from '../../core/lease/protocol/reserve-messages.ts';
import {
  type AskAnswer,
  type AskAnswerSchema,
  type ShadowDenial,
  type ShardReply,
  ShardReplySchema,
} from '../../proto/gen/flyball/v1/control_service_pb.ts';
import { readAmount, readInteger } from './field.ts';
import {
  readEqualAllowance,
  readShare,
  readSlotReply,
  toEqualAllowanceMessage,
  toShareMessage,
  toSlotReplyMessage,
} from './share-message.ts';

/** Encodes a reply. */
export function toReplyMessage(reply: OwnerReply): ShardReply {
  return create(ShardReplySchema, {
    shard: reply.shard,
    epoch: BigInt(reply.epoch),
    session: reply.session,
    inReplyTo: BigInt(reply.inReplyTo),
    answers: reply.reserveReplies.map(toReserveReplyMessage),
    ended: reply.ended.map(BigInt),
    shares: reply.shares.map(toShareMessage),
    equalParts: reply.equalAllowances.map(toEqualAllowanceMessage),
    closed: reply.closed.map(BigInt),
    // A sidecar of 0.7 drops its shares unless this is set.
    spreads: true,
    leasesSlots: reply.leasesSlots === true,
    slotShares: reply.slotShares?.map(toSlotReplyMessage) ?? [],
    holdsMs: reply.holdsMs ?? 0,
  });
}

function toReserveReplyMessage(reserveReply: ReserveReply): MessageInitShape<typeof AskAnswerSchema> {
  const given = { id: BigInt(reserveReply.id), heldMs: BigInt(reserveReply.heldMs) };
  if (reserveReply.kind === 'refused') return { ...given, ...toDenialFields(reserveReply) };
  const { asOf, limits, outputCap, shadow } = reserveReply;
  return {
    ...given,
    asOf: BigInt(asOf),
    limits: [...limits],
    ...(outputCap !== undefined && { outputCap }),
    ...(shadow !== undefined && { shadow: toDenialFields(shadow) }),
  };
}

function toDenialFields(denial: SharedDenial) {
  return {
    refusedClass: denial.class,
    reason: denial.reason,
    // Some waits are computed from averages. BigInt would throw on a fraction and end the process.
    waitMs: BigInt(Math.ceil(denial.waitMs)),
    limits: [...denial.shortfalls],
    overflow: denial.isOverflow,
    stalled: denial.isStalled,
  };
}

/**
 * Decodes a reply.
 *
 * @throws Problem (INVALID) that names the first invalid field.
 */
export function readReply(message: ShardReply): OwnerReply {
  return {
    shard: message.shard,
    epoch: readInteger('epoch', message.epoch),
    session: message.session,
    inReplyTo: readInteger('in_reply_to', message.inReplyTo),
    reserveReplies: message.answers.map(readReserveReply),
    ended: message.ended.map((id) => readInteger('ended', id)),
    shares: message.shares.map(readShare),
    equalAllowances: message.equalParts.map(readEqualAllowance),
    closed: message.closed.map((number) => readInteger('closed', number)),
    ...(message.leasesSlots && { leasesSlots: true }),
    ...(message.slotShares.length > 0 && { slotShares: message.slotShares.map(readSlotReply) }),
    ...(message.holdsMs > 0 && { holdsMs: message.holdsMs }),
  };
}

function readReserveReply(reserveReply: AskAnswer): ReserveReply {
  const { id, heldMs, refusedClass, limits, asOf, outputCap, shadow } = reserveReply;
  const given = { id: readInteger('answers.id', id), heldMs: readInteger('answers.held_ms', heldMs) };
  if (refusedClass !== '') return { ...given, kind: 'refused', ...readDenial(reserveReply) };
  return {
    ...given,
    kind: 'granted',
    asOf: readInteger('answers.as_of', asOf),
    limits: limits.map(({ rule, remaining, charged, periodEndMs }) => ({
      rule,
      remaining,
      ...(charged !== undefined && { charged: readAmount('answers.limits.charged', charged), periodEndMs }),
    })),
    ...(outputCap !== undefined && { outputCap: readAmount('answers.output_cap', outputCap) }),
    ...(shadow !== undefined && { shadow: readDenial(shadow) }),
  };
}

function readDenial({
  refusedClass,
  reason,
  waitMs,
  limits,
  overflow,
  stalled,
}: AskAnswer | ShadowDenial): SharedDenial {
  return {
    ...readCause(refusedClass, reason),
    waitMs: readInteger('answers.wait_ms', waitMs),
    shortfalls: limits.map((limit) => ({
      rule: limit.rule,
      remaining: limit.remaining,
      requested: limit.requested,
      ...waitCausesOf(limit),
    })),
    isOverflow: overflow,
    isStalled: stalled,
  };
}

/** Decodes the cause of a denial. A newer owner may send an unknown class or reason, which maps to a generic cause. */
function readCause(refusedClass: string, reason: string): { class: DenyClass; reason: Reason } {
  const knownClass = DENY_CLASSES.find((known) => known === refusedClass);
  const knownReason = REASONS.find((known) => known === reason);
  return knownClass === undefined || knownReason === undefined
    ? { class: 'UNAVAILABLE', reason: 'POLICIES_MISSING' }
    : { class: knownClass, reason: knownReason };
}
