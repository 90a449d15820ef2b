// The usage history of a simulated service: a sidecar's sums, the journal, its compaction and the queries.

import { valueIn } from '../../../core/history/custom-columns.ts';
import type { Span } from '../../../core/history/usage-history.ts';
import { NO_TOKENS } from '../../../core/prices/quote.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { MAX_REPORT_ROWS } from '../../../lib/wire/usage-message.ts';
import { foldJournal } from '../../../operator/history/journal-fold.ts';
import { UsageIntake } from '../../../operator/history/replica-history.ts';
import { StoredHistory } from '../../../operator/history/stored-history.ts';
import type { Store } from '../../../operator/store/store.ts';
import type { DecidedCall, SettledCall } from '../../../sidecar/call/call-observer.ts';
import { NO_WAIT } from '../../../sidecar/call/waited.ts';
import { CallHistory } from '../../../sidecar/observe/records/call-history.ts';
import type { PricedCall } from './simulated-limits.ts';

const SIDECAR = { namespace: 'agents', instance: 'sidecar' };

export class SimulatedHistory {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #calls = new CallHistory(SIDECAR.namespace);
  readonly #intake: UsageIntake;
  #seq = 0;

  constructor(store: Store, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
    this.#intake = new UsageIntake(store, clock);
  }

  /** Records an allowed call. The casts omit fields that the history does not read. */
  add({ call, micros }: PricedCall): void {
    const wallMs = this.#clock.wallMs();
    const usage = { ...NO_TOKENS, inputTokens: micros % 3_001, outputTokens: micros % 499 };
    this.#calls.decided({ call, waited: NO_WAIT } as DecidedCall, wallMs, undefined);
    this.#calls.settled({ call, usage, spendMicros: micros } as SettledCall, wallMs);
  }

  /** Reports what was added, and compacts the journal. */
  async flush(): Promise<void> {
    const sums = this.#calls.sums.drain();
    while (sums.length > 0) {
      this.#intake.enqueue(
        SIDECAR,
        { seq: ++this.#seq, sums: sums.splice(0, MAX_REPORT_ROWS) },
        () => undefined,
      );
      await this.#intake.write();
    }
    await foldJournal(this.#store, this.#clock.wallMs());
  }

  /** The cost of each customer, as a replica that has just started reads it. */
  async costsIn(span: Span): Promise<Map<string, number>> {
    const costs = new Map<string, number>();
    for (const { claims = '', spendMicros } of await new StoredHistory(this.#store).query({
      ...span,
      by: ['claims'],
    })) {
      const customer = valueIn(claims, 'claim:customer');
      costs.set(customer, (costs.get(customer) ?? 0) + spendMicros);
    }
    return costs;
  }
}
