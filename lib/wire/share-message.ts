// Converts the reports and replies about shares and allowances to and from their protobuf messages.

import type { MessageInitShape } from '@bufbuild/protobuf';
import {
  type EqualAllowanceAnswer,
  type EqualAllowanceReport,
  MOST_SLOTS,
  type ShareAnswer,
  type ShareReport,
  type SlotAnswer,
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
import { readAmount, readWhole } from './field.ts';

/** Encodes a sidecar's report of one share. */
export function toShareReportMessage(report: ShareReport): MessageInitShape<typeof ShareReportSchema> {
  const { of } = report;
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
    part: report.part,
    seq: BigInt(report.seq),
    refilled: BigInt(report.refilled),
    refilledKnown: BigInt(report.refilledKnown),
    spentUnknown: BigInt(report.spentUnknown),
    ...(report.settled !== undefined && { settled: BigInt(report.settled), open: BigInt(report.open ?? 0) }),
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
  const { call } = message;
  return {
    bucket: readWhole('shares.bucket', message.bucket),
    of: call && {
      rule: readRules('shares.call.rules', call.rules)[0] ?? '',
      call: readCall('shares.call', call),
    },
    session: readWhole('shares.session', message.session),
    acked: readWhole('shares.acked', message.acked),
    leasedTotal: readWhole('shares.leased_total', message.leasedTotal),
    returned: readWhole('shares.returned', message.returned),
    level: readWhole('shares.level', message.level, Number.MIN_SAFE_INTEGER),
    refunded: readWhole('shares.refunded', message.refunded),
    refundAgeMs: readWhole('shares.refund_age_ms', message.refundAgeMs),
    part: readAllowance('shares.part', message.part),
    seq: readWhole('shares.seq', message.seq),
    refilled: readWhole('shares.refilled', message.refilled),
    refilledKnown: readWhole('shares.refilled_known', message.refilledKnown),
    spentUnknown: readWhole('shares.spent_unknown', message.spentUnknown),
    ...(message.settled !== undefined && {
      settled: readWhole('shares.settled', message.settled, Number.MIN_SAFE_INTEGER),
      open: readWhole('shares.open', message.open),
    }),
    typical: readAmount('shares.typical', message.typical),
    isIdle: message.idle,
    largest: readAmount('shares.largest', message.largest),
    periodEndMs: readWhole('shares.period_end_ms', message.periodEndMs),
    persists: message.persists,
    isOver: message.over,
  };
}

/** Encodes an owner's reply about one share. */
export function toShareMessage(share: ShareAnswer): MessageInitShape<typeof ShareSchema> {
  return {
    bucket: BigInt(share.bucket),
    session: BigInt(share.session),
    number: BigInt(share.number),
    asOf: BigInt(share.asOf),
    leasedTotal: BigInt(share.leasedTotal),
    part: share.part,
    share: BigInt(share.share),
    calm: share.isCalm,
    goodMs: BigInt(share.goodMs),
    elsewhere: BigInt(share.elsewhere),
    deniedUnits: BigInt(share.deniedUnits),
    denyMs: BigInt(share.denyMs),
    turnMs: BigInt(share.turnMs),
    periodEndMs: BigInt(share.periodEndMs),
  };
}

/**
 * Decodes and validates the message.
 *
 * @throws Problem (INVALID) that names the first invalid field.
 */
export function readShare(message: Share): ShareAnswer {
  return {
    bucket: readWhole('shares.bucket', message.bucket),
    session: readWhole('shares.session', message.session),
    number: readWhole('shares.number', message.number),
    asOf: readWhole('shares.as_of', message.asOf),
    leasedTotal: readWhole('shares.leased_total', message.leasedTotal),
    part: readAllowance('shares.part', message.part),
    share: readWhole('shares.share', message.share),
    isCalm: message.calm,
    goodMs: readWhole('shares.good_ms', message.goodMs),
    elsewhere: readWhole('shares.elsewhere', message.elsewhere),
    deniedUnits: readWhole('shares.denied_units', message.deniedUnits),
    denyMs: readWhole('shares.deny_ms', message.denyMs),
    turnMs: readWhole('shares.turn_ms', message.turnMs),
    periodEndMs: readWhole('shares.period_end_ms', message.periodEndMs),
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
  const held = leasedTotal - returned;
  if (level < 0 || level > held || held > MOST_SLOTS)
    throw new Problem(
      'INVALID',
      `slot_shares must satisfy 0 <= level <= leased_total - returned <= ${MOST_SLOTS}`,
    );
  return { bucket, of, seq, acked, leasedTotal, returned, level, largest, isOver };
}

/** Encodes an owner's reply about a share of slots. */
export function toSlotAnswerMessage(answer: SlotAnswer): MessageInitShape<typeof ShareSchema> {
  return {
    bucket: BigInt(answer.bucket),
    number: BigInt(answer.number),
    asOf: BigInt(answer.asOf),
    leasedTotal: BigInt(answer.leasedTotal),
    share: BigInt(answer.share),
    elsewhere: BigInt(answer.elsewhere),
  };
}

/**
 * Decodes and validates the message.
 *
 * @throws Problem (INVALID) that names the first invalid field.
 */
export function readSlotAnswer(message: Share): SlotAnswer {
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
    part: report.part,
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
    session: readWhole('equal_parts.session', message.session),
    acked: readWhole('equal_parts.acked', message.acked),
    part: readAllowance('equal_parts.part', message.part),
    isIdle: message.idle,
    silentMs: readWhole('equal_parts.silent_ms', message.silentMs),
    spentBefore: readWhole('equal_parts.spent_before', message.spentBefore),
  };
}

/** Encodes an owner's reply about an equal allowance. */
export function toEqualAllowanceMessage(
  answer: EqualAllowanceAnswer,
): MessageInitShape<typeof EqualPartSchema> {
  return {
    rule: answer.rule,
    session: BigInt(answer.session),
    number: BigInt(answer.number),
    part: answer.part,
    goodMs: BigInt(answer.goodMs),
    calm: answer.isCalm,
    silentMs: BigInt(answer.silentMs),
  };
}

/**
 * Decodes and validates the message.
 *
 * @throws Problem (INVALID) that names the first invalid field.
 */
export function readEqualAllowance(message: EqualPart): EqualAllowanceAnswer {
  return {
    rule: message.rule,
    session: readWhole('equal_parts.session', message.session),
    number: readWhole('equal_parts.number', message.number),
    part: readAllowance('equal_parts.part', message.part),
    goodMs: readWhole('equal_parts.good_ms', message.goodMs),
    isCalm: message.calm,
    silentMs: readWhole('equal_parts.silent_ms', message.silentMs),
  };
}

function readAllowance(field: string, part: number): number {
  if (part >= 0 && part <= 1) return part;
  throw new Problem('INVALID', `${field} must be from 0 to 1`);
}
