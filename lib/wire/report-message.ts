// Converts a sidecar's report to and from its protobuf message. A sidecar may be buggy or hostile, so every field is
// bounded and validated. Errors name the field.

import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { BinaryReader, WireType } from '@bufbuild/protobuf/wire';
import { type CallCost, type Metering, NOTHING, type OutputCap } from '../../core/call/cost.ts';
import { type CostVector, createCostVector, VECTOR_LENGTH } from '../../core/call/unit.ts';
import type { Sums } from '../../core/chain/decide-request.ts';
import {
  REPORT_BOUNDS,
  type ReserveEnd,
  type ReserveProgress,
  type ReserveRequest,
  type SidecarReport,
} from '../../core/lease/protocol/reserve-messages.ts';
import { SHARDS } from '../../core/lease/protocol/shard.ts';
import type { Priority } from '../../core/policy/policy.ts';
import { isPriority } from '../../core/policy/priority.ts';
import {
  type AskEnd,
  type Ask as AskMessage,
  AskSchema,
  type AskTopUp,
  ConnectRequestSchema,
  type OutputCap as OutputCapMessage,
  type OutputCapSchema,
  type ShardReport,
  ShardReportSchema,
} from '../../proto/gen/flyball/v1/control_service_pb.ts';
import { Problem } from '../runtime/problem.ts';
import { readCall, readRules, toBucketFields } from './call-message.ts';
import { readAmount, readInteger, readList } from './field.ts';
import {
  readEqualAllowanceReport,
  readShareReport,
  readSlotReport,
  toEqualAllowanceReportMessage,
  toShareReportMessage,
  toSlotReportMessage,
} from './share-message.ts';

/** Maximum size of a message from a sidecar. Every report within REPORT_BOUNDS fits. */
export const MAX_REQUEST_BYTES = 2 ** 19;

/** Maximum number of fields in one message from a sidecar: all entries of a full report, plus a margin. */
const MAX_FIELDS = 4_096;

/**
 * The index of a cost on the wire is `unit + COST_BLOCK * strength`, so that adding a unit does not shift the others.
 */
const COST_BLOCK = 32;

/** Encodes a report. */
export function toReportMessage(report: SidecarReport): ShardReport {
  return create(ShardReportSchema, {
    shard: report.shard,
    epoch: BigInt(report.epoch),
    session: report.session,
    seq: BigInt(report.seq),
    decided: report.decided.map(BigInt),
    endedBelow: BigInt(report.endedBelow),
    asks: report.reserveRequests.map(toReserveRequestMessage),
    ends: report.ends.map(({ id, used = [] }) => ({ id: BigInt(id), used })),
    topUps: report.progress.map(({ id, usedSoFar, held = [] }) => ({ id: BigInt(id), usedSoFar, held })),
    shares: report.shares.map(toShareReportMessage),
    equalParts: report.equalAllowances.map(toEqualAllowanceReportMessage),
    slotShares: report.slotShares?.map(toSlotReportMessage) ?? [],
    leaving: report.leaving,
    delayMs: Math.min(report.delayMs ?? 0, 2 ** 32 - 1),
    toldRunning: report.hasReportedRunning,
    revision: BigInt(report.revision),
    priority: toPriorityWord(report.priorities?.namespace),
    clusterPriority: toPriorityWord(report.priorities?.cluster),
  });
}

function toPriorityWord(priority: Priority = 'Normal'): string {
  return priority === 'Normal' ? '' : priority;
}

function toReserveRequestMessage({
  id,
  rules,
  call,
  cost,
  sums,
  output,
  isRunning,
  hasKnownTimeout = false,
  prefersHold = false,
  ...rest
}: ReserveRequest): AskMessage {
  const costAt: number[] = [];
  const costAmounts: number[] = [];
  for (let at = 0; at < NOTHING; at++) {
    const amount = cost[at] ?? 0;
    if (amount === 0) continue;
    costAt.push((at % VECTOR_LENGTH) + COST_BLOCK * Math.floor(at / VECTOR_LENGTH));
    costAmounts.push(amount);
  }
  const named = { ...toBucketFields(call, rules), ...rest, id: BigInt(id) };
  return create(AskSchema, {
    ...named,
    costAt,
    costAmounts,
    ...(sums && { sums: rules.map((rule) => sums[rule] ?? 0) }),
    running: isRunning,
    patient: hasKnownTimeout,
    heldFirst: prefersHold,
    ...(output && { output: toOutputMessage(output) }),
  });
}

function toOutputMessage(output: OutputCap): MessageInitShape<typeof OutputCapSchema> {
  const { tokens, least, leastBeside, isKept, price } = output;
  const { inputMicros, outputMicrosPerMTok: outputMicrosPerMtok } = price;
  return { tokens, least, leastBeside, kept: isKept, inputMicros, outputMicrosPerMtok };
}

/**
 * Counts the fields in a sidecar's message before it is decoded. An empty reserve request is only two bytes, but
 * decoding it costs a thousand times more than sending it.
 *
 * @throws Problem (TOO_LARGE) if the message has more fields than a valid report can have.
 */
export function checkFields(request: Uint8Array): void {
  const reader = new BinaryReader(request);
  let asks = 0;
  let fields = 0;
  for (let isInside = false, end = 0; reader.pos < reader.len; isInside = reader.pos < end) {
    const [number, type] = reader.tag();
    fields += 1;
    if (isInside && number === ASKS_FIELD) asks += 1;
    if (fields > MAX_FIELDS || asks > REPORT_BOUNDS.reserveRequests)
      throw new Problem('TOO_LARGE', 'report has too many entries; send the rest in the next report');
    if (!isInside && number === REPORT_FIELD && type === WireType.LengthDelimited)
      end = reader.uint32() + reader.pos;
    else reader.skip(type, number);
  }
}

const REPORT_FIELD = ConnectRequestSchema.field.report.number;
const ASKS_FIELD = ShardReportSchema.field.asks.number;

/**
 * Decodes a report.
 *
 * @throws Problem (INVALID, TOO_LARGE) that names the first invalid field.
 */
export function readReport(message: ShardReport): SidecarReport {
  if (message.shard >= SHARDS) throw new Problem('INVALID', `shard must be less than ${SHARDS}`);
  return {
    shard: message.shard,
    epoch: readInteger('epoch', message.epoch),
    session: message.session,
    seq: readInteger('seq', message.seq, 1),
    decided: readList('decided', message.decided, REPORT_BOUNDS.decided).map((id) =>
      readInteger('decided', id, 1),
    ),
    endedBelow: readInteger('ended_below', message.endedBelow),
    reserveRequests: readList('asks', message.asks, REPORT_BOUNDS.reserveRequests).map(readReserveRequest),
    ends: readList('ends', message.ends, REPORT_BOUNDS.ends).map(readEnd),
    progress: readList('top_ups', message.topUps, REPORT_BOUNDS.progress).map(readProgress),
    shares: readList('shares', message.shares, REPORT_BOUNDS.shares).map(readShareReport),
    equalAllowances: readList('equal_parts', message.equalParts, REPORT_BOUNDS.equalAllowances).map(
      readEqualAllowanceReport,
    ),
    ...(message.slotShares.length > 0 && {
      slotShares: readList('slot_shares', message.slotShares, REPORT_BOUNDS.slotShares).map(readSlotReport),
    }),
    leaving: message.leaving,
    ...(message.delayMs > 0 && { delayMs: message.delayMs }),
    hasReportedRunning: message.toldRunning,
    revision: readInteger('revision', message.revision),
    ...(message.priority + message.clusterPriority !== '' && {
      priorities: {
        namespace: readPriority(message.priority),
        cluster: readPriority(message.clusterPriority),
      },
    }),
  };
}

/** Decodes a priority. An unknown one, which a newer version may send, is treated as Normal. */
function readPriority(word: string): Priority {
  return isPriority(word) ? word : 'Normal';
}

function readReserveRequest(message: AskMessage): ReserveRequest {
  return {
    id: readInteger('asks.id', message.id, 1),
    rules: readRules('asks.rules', message.rules),
    call: readCall('asks', message),
    cost: readCost(message),
    ...(message.sums.length > 0 && { sums: readSums(message) }),
    ...(message.output && { output: readOutput(message.output) }),
    metering: readMetering(message.metering),
    maxHoldMs: message.maxHoldMs,
    hasKnownTimeout: message.patient,
    prefersHold: message.heldFirst,
    callerHash: message.callerHash,
    isRunning: message.running,
  };
}

/** Decodes a call's cost. Skips units added in newer versions, because no limit in this version counts them. */
function readCost({ costAt, costAmounts }: AskMessage): CallCost {
  if (costAt.length !== costAmounts.length)
    throw new Problem('INVALID', 'asks.cost_amounts must have the same length as asks.cost_at');
  const cost = new Array<number>(NOTHING + 1).fill(0);
  for (const [i, wireAt] of costAt.entries()) {
    const unit = wireAt % COST_BLOCK;
    const at = unit + VECTOR_LENGTH * Math.floor(wireAt / COST_BLOCK);
    if (unit < VECTOR_LENGTH && at < NOTHING) cost[at] = readAmount('asks.cost_amounts', costAmounts[i] ?? 0);
  }
  return cost;
}

function readSums({ rules, sums }: AskMessage): Sums {
  if (sums.length !== rules.length)
    throw new Problem('INVALID', 'asks.sums must have the same length as asks.rules');
  return Object.fromEntries(rules.map((rule, at) => [rule, readInteger('asks.sums', sums[at] ?? 0)]));
}

function readOutput(message: OutputCapMessage): OutputCap {
  const read = (amount: number): number => readAmount('asks.output', amount);
  return {
    tokens: read(message.tokens),
    least: read(message.least),
    leastBeside: read(message.leastBeside),
    isKept: message.kept,
    price: {
      inputMicros: read(message.inputMicros),
      outputMicrosPerMTok: read(message.outputMicrosPerMtok),
    },
  };
}

const METERINGS: ReadonlySet<string> = new Set<Metering>([
  'complete',
  'without-price',
  'free-unreadable',
  'unreadable',
]);

/** Decodes a metering status. An unknown one, which a newer version may send, is treated as unreadable. */
function readMetering(word: string): Metering {
  return METERINGS.has(word) ? (word as Metering) : 'unreadable';
}

function readEnd({ id, used }: AskEnd): ReserveEnd {
  return {
    id: readInteger('ends.id', id, 1),
    used: used.length === 0 ? undefined : readVector('ends.used', used, readUsed),
  };
}

function readProgress({ id, usedSoFar, held }: AskTopUp): ReserveProgress {
  return {
    id: readInteger('top_ups.id', id, 1),
    usedSoFar: readVector('top_ups.used_so_far', usedSoFar),
    held: held.length === 0 ? undefined : readVector('top_ups.held', held),
  };
}

/** Decodes a used amount. NaN means that the call used the amount that it reserved. */
function readUsed(field: string, amount: number): number {
  return Number.isNaN(amount) ? amount : readAmount(field, amount);
}

function readVector(field: string, amounts: readonly number[], read = readAmount): CostVector {
  return createCostVector().map((_, at) => read(field, amounts[at] ?? 0));
}
