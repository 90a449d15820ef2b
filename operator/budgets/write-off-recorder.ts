// Makes known what was lost of budgets with a sidecar: in the log, in the history, and to whoever sends events.

import { setTimeout as pause } from 'node:timers/promises';
import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { toGiveBackWords, type WriteOff } from '../../core/budgets/write-off.ts';
import type { LostShare } from '../../core/lease/owner/held-share.ts';
import type { ToCommand } from '../../core/notices/notice.ts';
import type { BudgetLoss } from '../../core/notices/write-off-notices.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { digestOf } from '../../lib/wire/digest.ts';
import type { BudgetRegister } from './budget-register.ts';

export type WriteOffOptions = {
  readonly register: Pick<BudgetRegister, 'writeOff'>;
  readonly clock: Clock;
  readonly log: Log;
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
  record(lost: readonly LostShare[]): void {
    const { nameOf, clock, onLoss } = this.#options;
    const atMs = Math.floor(clock.wallMs());
    const groups = Map.groupBy(lost, ({ sidecar, bucket }) => `${sidecar} ${bucket.ruleId}`);
    for (const [first, ...others] of groups.values()) {
      if (first === undefined) continue;
      const sidecar = nameOf(first.sidecar);
      const toRecord = (share: LostShare): WriteOff => toWriteOff(share, sidecar, atMs);
      const writeOffs = [toRecord(first), ...others.map(toRecord)] as const;
      for (const writeOff of writeOffs) this.#log(writeOff, sidecar);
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

  #log(writeOff: WriteOff, sidecar: string): void {
    const { log, toCommand } = this.#options;
    const words = toGiveBackWords(writeOff);
    log.warn('a sidecar is lost: its share of a budget counts as spent', {
      name: sidecar,
      limit: partsOfRule(writeOff.act.bucket.ruleId).name,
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

/** The id depends only on the share, so two owners that both write it off make one line of the history. */
function toWriteOff(share: LostShare, name: string, atMs: number): WriteOff {
  const { sidecar, bucket, units, periodEndMs, figures } = share;
  const id = digestOf([sidecar, bucket.ruleId, ...bucket.key, String(periodEndMs)]).slice(0, 12);
  const reason = `the sidecar ${name} is lost`;
  return {
    act: { kind: 'write-off', id, bucket, by: 'flyball', reason, atMs, periodEndMs },
    result: { outcome: 'done', units, ...figures },
  };
}
