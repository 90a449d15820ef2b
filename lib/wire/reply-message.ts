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
import { readAmount, readWhole } from './field.ts';
import {
  readEqualAllowance,
  readShare,
  readSlotAnswer,
  toEqualAllowanceMessage,
  toShareMessage,
  toSlotAnswerMessage,
} from './share-message.ts';

/** Encodes a reply. */
export function toReplyMessage(reply: OwnerReply): ShardReply {
  return create(ShardReplySchema, {
    shard: reply.shard,
    epoch: BigInt(reply.epoch),
    session: reply.session,
    inReplyTo: BigInt(reply.inReplyTo),
    answers: reply.answers.map(toAnswerMessage),
    ended: reply.ended.map(BigInt),
    shares: reply.shares.map(toShareMessage),
    equalParts: reply.equalParts.map(toEqualAllowanceMessage),
    closed: reply.closed.map(BigInt),
    spreads: reply.spreads,
    leasesSlots: reply.leasesSlots === true,
    slotShares: reply.slotShares?.map(toSlotAnswerMessage) ?? [],
    holdsMs: reply.holdsMs ?? 0,
  });
}

function toAnswerMessage(answer: ReserveReply): MessageInitShape<typeof AskAnswerSchema> {
  const given = { id: BigInt(answer.id), heldMs: BigInt(answer.heldMs) };
  if (answer.kind === 'refused') return { ...given, ...toDenialFields(answer) };
  const { asOf, limits, outputCap, shadow } = answer;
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
    limits: [...denial.shorts],
    overflow: denial.isOverflow,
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
    epoch: readWhole('epoch', message.epoch),
    session: message.session,
    inReplyTo: readWhole('in_reply_to', message.inReplyTo),
    answers: message.answers.map(readAnswer),
    ended: message.ended.map((id) => readWhole('ended', id)),
    shares: message.shares.map(readShare),
    equalParts: message.equalParts.map(readEqualAllowance),
    closed: message.closed.map((number) => readWhole('closed', number)),
    spreads: message.spreads,
    ...(message.leasesSlots && { leasesSlots: true }),
    ...(message.slotShares.length > 0 && { slotShares: message.slotShares.map(readSlotAnswer) }),
    ...(message.holdsMs > 0 && { holdsMs: message.holdsMs }),
  };
}

function readAnswer(answer: AskAnswer): ReserveReply {
  const { id, heldMs, refusedClass, limits, asOf, outputCap, shadow } = answer;
  const given = { id: readWhole('answers.id', id), heldMs: readWhole('answers.held_ms', heldMs) };
  if (refusedClass !== '') return { ...given, kind: 'refused', ...readDenial(answer) };
  return {
    ...given,
    kind: 'granted',
    asOf: readWhole('answers.as_of', asOf),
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
}: AskAnswer | ShadowDenial): SharedDenial {
  return {
    ...readCause(refusedClass, reason),
    waitMs: readWhole('answers.wait_ms', waitMs),
    shorts: limits.map((limit) => ({
      rule: limit.rule,
      remaining: limit.remaining,
      requested: limit.requested,
      ...waitCausesOf(limit),
    })),
    isOverflow: overflow,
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
