// Converts the reports and replies about shares and allowances to and from their protobuf messages.

import type { MessageInitShape } from '@bufbuild/protobuf';
import {
  type EqualAllowanceReply,
  type EqualAllowanceReport,
  MAX_SLOTS,
  type ShareReply,
  type ShareReport,
  type SlotReply,
  type SlotReport,
} from '../../core/lease/protocol/share-messages.ts';
import type {
  EqualPart,
  EqualPartReport as EqualPartReportMessage,
  EqualPartReportSchema,
  EqualPartSchema,
  ShareReport as ReportMessage,
  Share,
  ShareReportSchema,
  ShareSchema,
} from '../../proto/gen/flyball/v1/control_service_pb.ts';
import { Problem } from '../runtime/problem.ts';
import { readCall, readRules, toBucketFields } from './call-message.ts';
import { readAmount, readInteger } from './field.ts';

/** Encodes a sidecar's report of one share. */
export function toShareReportMessage(report: ShareReport): MessageInitShape<typeof ShareReportSchema> {
  const { of, margin } = report;
  return {
    bucket: BigInt(report.bucket),
    ...(of && { call: toBucketFields(of.call, [of.rule]) }),
    session: BigInt(report.session),
    acked: BigInt(report.acked),
    leasedTotal: BigInt(report.leasedTotal),
    returned: BigInt(report.returned),
    level: BigInt(report.level),
    refunded: BigInt(report.refunded),
    refundAgeMs: BigInt(report.refundAgeMs),
    part: report.allowance,
    seq: BigInt(report.seq),
    refilled: BigInt(report.refilled),
    refilledKnown: BigInt(report.refilledKnown),
    spentUnknown: BigInt(report.spentUnknown),
    ...(report.settled !== undefined && { settled: BigInt(report.settled), open: BigInt(report.open ?? 0) }),
    ...(report.released !== undefined && { released: BigInt(report.released) }),
    ...(margin && { margin: { ...margin, held: BigInt(margin.held) } }),
    typical: report.typical,
    idle: report.isIdle,
    largest: report.largest,
    periodEndMs: BigInt(report.periodEndMs),
    persists: report.persists,
    over: report.isOver,
  };
}

/**
 * Decodes and validates the message.
 *
 * @throws Problem (INVALID) that names the first invalid field.
 */
export function readShareReport(message: ReportMessage): ShareReport {
  const { call, margin } = message;
  return {
    bucket: readInteger('shares.bucket', message.bucket),
    of: call && {
      rule: readRules('shares.call.rules', call.rules)[0] ?? '',
      call: readCall('shares.call', call),
    },
    session: readInteger('shares.session', message.session),
    acked: readInteger('shares.acked', message.acked),
    leasedTotal: readInteger('shares.leased_total', message.leasedTotal),
    returned: readInteger('shares.returned', message.returned),
    level: readInteger('shares.level', message.level, Number.MIN_SAFE_INTEGER),
    refunded: readInteger('shares.refunded', message.refunded),
    refundAgeMs: readInteger('shares.refund_age_ms', message.refundAgeMs),
    allowance: readAllowance('shares.part', message.part),
    seq: readInteger('shares.seq', message.seq),
    refilled: readInteger('shares.refilled', message.refilled),
    refilledKnown: readInteger('shares.refilled_known', message.refilledKnown),
    spentUnknown: readInteger('shares.spent_unknown', message.spentUnknown),
    ...(message.settled !== undefined && {
      settled: readInteger('shares.settled', message.settled, Number.MIN_SAFE_INTEGER),
      open: readInteger('shares.open', message.open),
    }),
    ...(message.released !== undefined && { released: readInteger('shares.released', message.released) }),
    ...(margin && {
      margin: {
        held: readInteger('shares.margin.held', margin.held),
        typical: readAmount('shares.margin.typical', margin.typical),
        peak: readAmount('shares.margin.peak', margin.peak),
      },
    }),
    typical: readAmount('shares.typical', message.typical),
    isIdle: message.idle,
    largest: readAmount('shares.largest', message.largest),
    periodEndMs: readInteger('shares.period_end_ms', message.periodEndMs),
    persists: message.persists,
    isOver: message.over,
  };
}

/** Encodes an owner's reply about one share. */
export function toShareMessage(share: ShareReply): MessageInitShape<typeof ShareSchema> {
  return {
    bucket: BigInt(share.bucket),
    session: BigInt(share.session),
    number: BigInt(share.number),
    asOf: BigInt(share.asOf),
    leasedTotal: BigInt(share.leasedTotal),
    part: share.allowance,
    share: BigInt(share.share),
    margin: BigInt(share.margin ?? 0),
    calm: share.isLightlyUsed,
    goodMs: BigInt(share.validityMs),
    elsewhere: BigInt(share.elsewhere),
    topUps: BigInt(share.topUps ?? 0),
    deniedUnits: BigInt(share.deniedUnits),
    denyMs: BigInt(share.denyMs),
    turnMs: BigInt(share.roundWaitMs),
    periodEndMs: BigInt(share.periodEndMs),
  };
}

/**
 * Decodes and validates the message.
 *
 * @throws Problem (INVALID) that names the first invalid field.
 */
export function readShare(message: Share): ShareReply {
  return {
    bucket: readInteger('shares.bucket', message.bucket),
    session: readInteger('shares.session', message.session),
    number: readInteger('shares.number', message.number),
    asOf: readInteger('shares.as_of', message.asOf),
    leasedTotal: readInteger('shares.leased_total', message.leasedTotal),
    allowance: readAllowance('shares.part', message.part),
    share: readInteger('shares.share', message.share),
    ...(message.margin !== 0n && { margin: readInteger('shares.margin', message.margin) }),
    isLightlyUsed: message.calm,
    validityMs: readInteger('shares.good_ms', message.goodMs),
    elsewhere: readInteger('shares.elsewhere', message.elsewhere),
    ...(message.topUps !== 0n && { topUps: readInteger('shares.top_ups', message.topUps) }),
    deniedUnits: readInteger('shares.denied_units', message.deniedUnits),
    denyMs: readInteger('shares.deny_ms', message.denyMs),
    roundWaitMs: readInteger('shares.turn_ms', message.turnMs),
    periodEndMs: readInteger('shares.period_end_ms', message.periodEndMs),
  };
}

/** Encodes a sidecar's report of a share of slots. */
export function toSlotReportMessage(report: SlotReport): MessageInitShape<typeof ShareReportSchema> {
  const { of } = report;
  return {
    bucket: BigInt(report.bucket),
    ...(of && { call: toBucketFields(of.call, [of.rule]) }),
    seq: BigInt(report.seq),
    acked: BigInt(report.acked),
    leasedTotal: BigInt(report.leasedTotal),
    returned: BigInt(report.returned),
    level: BigInt(report.level),
    largest: report.largest,
    over: report.isOver,
  };
}

/**
 * Decodes and validates the message.
 *
 * @throws Problem (INVALID) that names the first invalid field.
 */
export function readSlotReport(message: ReportMessage): SlotReport {
  const { bucket, of, seq, acked, leasedTotal, returned, level, largest, isOver } = readShareReport(message);
  const leased = leasedTotal - returned;
  if (level < 0 || level > leased || leased > MAX_SLOTS)
    throw new Problem(
      'INVALID',
      `slot_shares must satisfy 0 <= level <= leased_total - returned <= ${MAX_SLOTS}`,
    );
  return { bucket, of, seq, acked, leasedTotal, returned, level, largest, isOver };
}

/** Encodes an owner's reply about a share of slots. */
export function toSlotReplyMessage(reply: SlotReply): MessageInitShape<typeof ShareSchema> {
  return {
    bucket: BigInt(reply.bucket),
    number: BigInt(reply.number),
    asOf: BigInt(reply.asOf),
    leasedTotal: BigInt(reply.leasedTotal),
    share: BigInt(reply.share),
    elsewhere: BigInt(reply.elsewhere),
  };
}

/**
 * Decodes and validates the message.
 *
 * @throws Problem (INVALID) that names the first invalid field.
 */
export function readSlotReply(message: Share): SlotReply {
  const { bucket, number, asOf, leasedTotal, share, elsewhere } = readShare(message);
  return { bucket, number, asOf, leasedTotal, share, elsewhere };
}

/** Encodes a sidecar's report of its equal allowance. */
export function toEqualAllowanceReportMessage(
  report: EqualAllowanceReport,
): MessageInitShape<typeof EqualPartReportSchema> {
  return {
    rule: report.rule,
    session: BigInt(report.session),
    acked: BigInt(report.acked),
    part: report.allowance,
    idle: report.isIdle,
    silentMs: BigInt(report.silentMs),
    spentBefore: BigInt(report.spentBefore),
  };
}

/**
 * Decodes and validates the message.
 *
 * @throws Problem (INVALID) that names the first invalid field.
 */
export function readEqualAllowanceReport(message: EqualPartReportMessage): EqualAllowanceReport {
  return {
    rule: readRules('equal_parts.rule', [message.rule])[0] ?? '',
    session: readInteger('equal_parts.session', message.session),
    acked: readInteger('equal_parts.acked', message.acked),
    allowance: readAllowance('equal_parts.part', message.part),
    isIdle: message.idle,
    silentMs: readInteger('equal_parts.silent_ms', message.silentMs),
    spentBefore: readInteger('equal_parts.spent_before', message.spentBefore),
  };
}

/** Encodes an owner's reply about an equal allowance. */
export function toEqualAllowanceMessage(
  reply: EqualAllowanceReply,
): MessageInitShape<typeof EqualPartSchema> {
  return {
    rule: reply.rule,
    session: BigInt(reply.session),
    number: BigInt(reply.number),
    part: reply.allowance,
    goodMs: BigInt(reply.validityMs),
    calm: reply.isLightlyUsed,
    silentMs: BigInt(reply.silentMs),
  };
}

/**
 * Decodes and validates the message.
 *
 * @throws Problem (INVALID) that names the first invalid field.
 */
export function readEqualAllowance(message: EqualPart): EqualAllowanceReply {
  return {
    rule: message.rule,
    session: readInteger('equal_parts.session', message.session),
    number: readInteger('equal_parts.number', message.number),
    allowance: readAllowance('equal_parts.part', message.part),
    validityMs: readInteger('equal_parts.good_ms', message.goodMs),
    isLightlyUsed: message.calm,
    silentMs: readInteger('equal_parts.silent_ms', message.silentMs),
  };
}

function readAllowance(field: string, part: number): number {
  if (part >= 0 && part <= 1) return part;
  throw new Problem('INVALID', `${field} must be from 0 to 1`);
}
