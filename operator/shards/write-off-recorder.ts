// Converts losses to write-off records. A shard saves the records atomically with the usage that includes them. Once
// saved, they are reported to the log, a metric and the event callback.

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
import { Debouncer } from '../debouncer.ts';
import type { ControlMetrics } from '../metrics.ts';

export type WriteOffOptions = {
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Pick<ControlMetrics, 'writtenOff'>;
  readonly toCommand: ToCommand;
  /** NAMESPACE/NAME of a sidecar instance. */
  nameOf(instance: string): string;
  onLoss(loss: BudgetLoss): void;
};

export class WriteOffRecorder {
  readonly #options: WriteOffOptions;
  readonly #saved: Debouncer<BudgetLoss>;

  constructor(options: WriteOffOptions) {
    this.#options = options;
    this.#saved = new Debouncer((losses) => this.#report(losses), options.clock);
  }

  /** The write-offs of these losses, grouped by budget, cause and holder. */
  prepare(losses: readonly KeyLoss[]): BudgetLoss[] {
    const { nameOf, clock } = this.#options;
    const atMs = Math.floor(clock.wallMs());
    const groups = Map.groupBy(losses, ({ cause, holder, bucket }) => `${cause} ${holder} ${bucket.ruleId}`);
    return [...groups.values()].flatMap(([first, ...others]) => {
      if (first === undefined) return [];
      const { cause, holder } = first;
      const sidecar = holder === undefined || cause === 'cluster-lost' ? undefined : nameOf(holder);
      const reason = toWriteOffReason(cause, sidecar ?? holder);
      const toRow = (loss: KeyLoss): WriteOff => toWriteOff(loss, reason, atMs);
      return { sidecar, writeOffs: [toRow(first), ...others.map(toRow)] as const };
    });
  }

  /** Counts a saved loss at once, and reports it shortly, together with others of the same budget and cause. */
  announce(loss: BudgetLoss): void {
    const { cause, bucket } = loss.writeOffs[0].act;
    const { namespace, policy, limit, unit = 'Requests' } = partsOfRule(bucket.ruleId);
    const labels = { policy: policyLabel({ namespace, name: policy }), limit, unit, cause };
    const units = loss.writeOffs.reduce((sum, { result }) => sum + result.units, 0);
    this.#options.metrics.writtenOff.at(labels).add(Number(toAmountOf(unit, units)));
    this.#saved.add(`${cause} ${bucket.ruleId}`, loss);
  }

  /** Reports the announced losses now. Call it at shutdown. */
  flush(): void {
    this.#saved.flush();
  }

  #report(losses: readonly BudgetLoss[]): void {
    const { log, toCommand, onLoss } = this.#options;
    const [first, ...others] = losses.flatMap(({ writeOffs }) => writeOffs);
    if (first === undefined) return;
    const writeOffs = [first, ...others] as const;
    const sidecars = new Set(losses.map(({ sidecar }) => sidecar));
    const [sidecar] = sidecars.size === 1 ? sidecars : [];
    const words = others.length === 0 ? toGiveBackWords(first) : undefined;
    log.warn('wrote off units of a budget: they count as spent', {
      reason: first.act.cause,
      ...(sidecar !== undefined && { name: sidecar }),
      limit: partsOfRule(first.act.bucket.ruleId).name,
      value: writeOffs.reduce((sum, { result }) => sum + result.units, 0),
      count: writeOffs.length,
      ...(words !== undefined && { command: toCommand(`budget ${words}`) }),
    });
    onLoss({ sidecar, writeOffs });
  }
}

/**
 * Converts a loss to a write-off. The id depends only on the loss, so repeating an interrupted save does not add a
 * duplicate history record.
 */
function toWriteOff(loss: KeyLoss, reason: string, atMs: number): WriteOff {
  const { cause, occasion, bucket, units, periodEndMs, figures } = loss;
  const id = digestOf([occasion, bucket.ruleId, ...bucket.key, String(periodEndMs)]).slice(0, 12);
  return {
    act: { kind: 'write-off', id, cause, bucket, by: 'flyball', reason, atMs, periodEndMs },
    result: { outcome: 'done', units, ...figures },
  };
}
