// Records write-offs: in the log, a metric and the history, and with whoever sends events.

import { setTimeout as pause } from 'node:timers/promises';
import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { toGiveBackWords, toWriteOffReason, type WriteOff } from '../../core/budgets/write-off.ts';
import { policyLabel } from '../../core/denial/denial.ts';
import type { KeyLoss } from '../../core/lease/owner/shard-books.ts';
import type { ToCommand } from '../../core/notices/notice.ts';
import type { BudgetLoss } from '../../core/notices/write-off-notices.ts';
import { toAmountOf } from '../../core/policy/value/amount.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { digestOf } from '../../lib/wire/digest.ts';
import type { ControlMetrics } from '../metrics.ts';
import type { BudgetRegister } from './budget-register.ts';

export type WriteOffOptions = {
  readonly register: Pick<BudgetRegister, 'writeOff'>;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Pick<ControlMetrics, 'writtenOff'>;
  readonly toCommand: ToCommand;
  /** NAMESPACE/NAME of a sidecar instance. */
  nameOf(instance: string): string;
  onLoss(loss: BudgetLoss): void;
};

/** Retry interval after a store failure. */
const RETRY_MS = 1_000;

/** While the store takes nothing, older ones are only in the log. */
const MAX_UNSAVED = 10_000;

export class WriteOffRecorder {
  readonly #options: WriteOffOptions;
  /** Write-offs that are not in the history yet, oldest first. */
  #unsaved: readonly WriteOff[] = [];
  #saving: Promise<void> | undefined;
  #isClosed = false;

  constructor(options: WriteOffOptions) {
    this.#options = options;
  }

  /** Announces the losses at once. They enter the history as soon as the store answers. */
  record(losses: readonly KeyLoss[]): void {
    const { nameOf, clock, onLoss } = this.#options;
    const atMs = Math.floor(clock.wallMs());
    const groups = Map.groupBy(losses, ({ cause, holder, bucket }) => `${cause} ${holder} ${bucket.ruleId}`);
    for (const [first, ...others] of groups.values()) {
      if (first === undefined) continue;
      const sidecar = first.holder === undefined || first.cause === 'cluster-lost' ? undefined : nameOf(first.holder);
      const reason = toWriteOffReason(first.cause, sidecar ?? first.holder);
      const toRecord = (loss: KeyLoss): WriteOff => toWriteOff(loss, reason, atMs);
      const writeOffs = [toRecord(first), ...others.map(toRecord)] as const;
      for (const writeOff of writeOffs) this.#report(writeOff, sidecar);
      onLoss({ sidecar, writeOffs });
      this.#unsaved = [...this.#unsaved, ...writeOffs].slice(-MAX_UNSAVED);
      this.#saving ??= this.#save();
    }
  }

  /** Stops retrying, and waits for the write that is running. Never rejects. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#saving;
  }

  #report(writeOff: WriteOff, sidecar: string | undefined): void {
    const { log, metrics, toCommand } = this.#options;
    const { cause, bucket } = writeOff.act;
    const { name, namespace, policy, limit, unit = 'Requests' } = partsOfRule(bucket.ruleId);
    const labels = { policy: policyLabel({ namespace, name: policy }), limit, unit, cause };
    metrics.writtenOff.at(labels).add(Number(toAmountOf(unit, writeOff.result.units)));
    const words = toGiveBackWords(writeOff);
    log.warn('units of a budget are written off and count as spent', {
      reason: cause,
      ...(sidecar !== undefined && { name: sidecar }),
      limit: name,
      value: writeOff.result.units,
      ...(words !== undefined && { command: toCommand(`budget ${words}`) }),
    });
  }

  async #save(): Promise<void> {
    const { register, log } = this.#options;
    while (this.#unsaved.length > 0) {
      const writeOffs = this.#unsaved;
      try {
        await register.writeOff(writeOffs);
        const saved = new Set(writeOffs);
        this.#unsaved = this.#unsaved.filter((each) => !saved.has(each));
      } catch (error) {
        log.debug('write-offs are not in the history yet', { error });
        if (this.#isClosed) break;
        await pause(RETRY_MS, undefined, { ref: false });
      }
    }
    this.#saving = undefined;
  }
}

/** The id depends only on the loss, so two owners that both write it off make one line of the history. */
function toWriteOff(loss: KeyLoss, reason: string, atMs: number): WriteOff {
  const { cause, occasion, bucket, units, periodEndMs, figures } = loss;
  const id = digestOf([occasion, bucket.ruleId, ...bucket.key, String(periodEndMs)]).slice(0, 12);
  return {
    act: { kind: 'write-off', id, cause, bucket, by: 'flyball', reason, atMs, periodEndMs },
    result: { outcome: 'done', units, ...figures },
  };
}
