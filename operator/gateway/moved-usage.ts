// Charges the spending that gateways bring from their state folders (core/gateway/moved-usage.ts).
//
// In etcd, /flyball/v1/gateway/moved/SCOPE/SLICE has the totals that were charged so far, for the ids that begin with the
// two digits SLICE. SCOPE is a digest of the namespace.
//
// Invariant: the write that raises a total also queues the difference for the budget's owner.

import type { Correction } from '../../core/budgets/correction.ts';
import { isNonNegativeInteger, listOf, mapOf } from '../../core/common/plain-value.ts';
import { DAY_MS } from '../../core/common/time-units.ts';
import { isOfNamespace, type MovedUsage } from '../../core/gateway/moved-usage.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import { digestOf } from '../../lib/wire/digest.ts';
import { queueKeyOf, toQueueWrites } from '../shards/correction-queue.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { isAsRead, KEY_PREFIX, type Store } from '../store/store.ts';
import { throwAsOutage } from './full-store.ts';

const PREFIX = `${KEY_PREFIX}v1/gateway/moved/`;
const FORMAT = 1;

/** This makes room for about 230,000 keys in a namespace. */
const MAX_PER_SLICE = 1_024;

/** How long a request waits for the owners. It is shorter than the gateway's timeout. */
const WAIT_MS = 3_500;
const POLL_MS = 50;

type Total = readonly [used: number, untilMs: number];

export class MovedUsageRegister {
  readonly #store: Pick<Store, 'read' | 'write'>;
  readonly #clock: Clock;

  constructor(store: Pick<Store, 'read' | 'write'>, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /**
   * Resolves once the owners of the budgets have saved this spending.
   * @throws Problem (as a rejection) otherwise. Some of it may be charged all the same.
   */
  async charge(namespace: string, moved: readonly MovedUsage[]): Promise<void> {
    if (!moved.every(({ bucket }) => isOfNamespace(bucket, namespace)))
      throw new Problem('FORBIDDEN', `the usage is of a budget outside the namespace ${namespace}`);
    const scope = digestOf([namespace]).slice(0, 32);
    const slices = [...Map.groupBy(moved, ({ id }) => id.slice(0, 2))];
    const queues = [...new Set(moved.map(({ bucket }) => queueKeyOf(bucket, `moved-${scope}-`)))];
    const untilMs = this.#clock.nowMs() + WAIT_MS;
    let isQueued = false;
    do {
      isQueued ||= (await Promise.all(slices.map(([slice, own]) => this.#queue(scope, slice, own)))).every(
        Boolean,
      );
      const readings = await Promise.all(queues.map((prefix) => this.#store.read(prefix)));
      if (isQueued && readings.every(({ entries }) => entries.length === 0)) return;
      await sleep(this.#clock, POLL_MS, { ref: false });
    } while (this.#clock.nowMs() < untilMs);
    throw new Problem('UNAVAILABLE', 'the owner of a budget has not saved the usage yet');
  }

  /** Queues what has not been charged yet. Resolves to false if another request was in the way. */
  async #queue(scope: string, slice: string, moved: readonly MovedUsage[]): Promise<boolean> {
    const key = `${PREFIX}${scope}/${slice}`;
    const [entry] = (await this.#store.read(key)).entries;
    const atMs = Math.floor(this.#clock.wallMs());
    const totals = entry === undefined ? new Map<string, Total>() : parseTotals(key, entry.value);
    const corrections: Correction[] = [];
    for (const { id, bucket, used, untilMs } of moved) {
      const units = used - (totals.get(id)?.[0] ?? 0);
      if (units <= 0 || untilMs <= atMs) continue;
      totals.set(id, [used, untilMs]);
      corrections.push({ bucket, units, atMs, movedUntilMs: untilMs });
    }
    if (corrections.length === 0) return true;
    // A total outlasts its period, because the clocks of replicas differ.
    const kept = [...totals].filter(([, [, untilMs]]) => untilMs > atMs - DAY_MS);
    if (kept.length > MAX_PER_SLICE)
      throw new Problem(
        'EXHAUSTED',
        'gateways have moved the usage of too many keys to this namespace: use another namespace, or start this gateway with an empty --state',
      );
    const queued = toQueueWrites(`moved-${scope}-${slice}`, corrections);
    const value = JSON.stringify({ format: FORMAT, totals: Object.fromEntries(kept) });
    const conditions = [isAsRead(key, entry), ...queued.map((each) => isAsRead(each.key, undefined))];
    const written = this.#store.write(conditions, [{ kind: 'put', key, value }, ...queued]);
    return (await written.catch(throwAsOutage)).kind === 'written';
  }
}

/** Unreadable totals must not count as none, because the spending would be charged again. */
function parseTotals(key: string, value: string): Map<string, Total> {
  const { format, totals } = parseJsonMap(value);
  const entries = Object.entries(mapOf(totals));
  const parsed = entries.flatMap(([id, total]): [string, Total][] => {
    const [used, untilMs] = listOf(total);
    return isNonNegativeInteger(used) && isNonNegativeInteger(untilMs) ? [[id, [used, untilMs]]] : [];
  });
  if (format === FORMAT && parsed.length === entries.length) return new Map(parsed);
  throw new Problem(
    'INVALID',
    `${key} in etcd has an unknown format: upgrade the control plane, or delete the key`,
  );
}
