// Records everything that a simulation's parties send, save and decide, one line for each event. Messages are written
// with their protobuf names, so a refactoring of core/lease/ leaves a transcript unchanged.

import { createHash } from 'node:crypto';
import { toJson } from '@bufbuild/protobuf';
import type { OwnerReply, SidecarReport } from '../../../core/lease/protocol/reserve-messages.ts';
import { toReplyMessage } from '../../../lib/wire/reply-message.ts';
import { toReportMessage } from '../../../lib/wire/report-message.ts';
import { ShardReplySchema, ShardReportSchema } from '../../../proto/gen/flyball/v1/control_service_pb.ts';

export class Transcript {
  readonly lines: string[] = [];
  readonly #omitted: readonly string[];

  /** Fields with the `omitted` names are not recorded. */
  constructor(omitted: readonly string[] = []) {
    this.#omitted = omitted;
  }

  get digest(): string {
    const hash = createHash('sha256');
    for (const line of this.lines) hash.update(`${line}\n`);
    return hash.digest('hex').slice(0, 16);
  }

  add(nowMs: number, event: string, details?: unknown): void {
    const json = JSON.stringify(details, (key, value) =>
      this.#omitted.includes(key) ? undefined : withSortedKeys(value),
    );
    const text = details === undefined ? '' : ` ${json.replaceAll('"', '')}`;
    this.lines.push(`${nowMs} ${event}${text}`);
  }

  addReport(nowMs: number, sidecar: number, report: SidecarReport): void {
    this.add(nowMs, `sidecar ${sidecar} reports`, toJson(ShardReportSchema, toReportMessage(report)));
  }

  addReply(nowMs: number, sidecar: number, reply: OwnerReply): void {
    this.add(nowMs, `owner replies to ${sidecar}`, toJson(ShardReplySchema, toReplyMessage(reply)));
  }
}

/** Sorts object keys, because their order is not significant. */
function withSortedKeys(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}
