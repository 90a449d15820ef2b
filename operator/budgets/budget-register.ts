// Top-ups and resets in a control plane, in etcd below /flyball/v1/budgets/:
//
//   asked/ID        a pending change. Any replica writes it, and the budget's owner applies it.
//   acts/ID         the change and its result. Written by that owner, once the budget is saved.
//   write-offs/ID   units that count as spent as a precaution. Written by that owner, with the budget.
//
// A change that is part of the refund of an incident also has the field `incident`.

import {
  type BudgetAction,
  type BudgetRecord,
  type BudgetResult,
  isDone,
  parseBudgetAction,
  parseBudgetRecord,
  parseIncident,
} from '../../core/budgets/budget-action.ts';
import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { type Incident, toIncidents } from '../../core/budgets/incident.ts';
import { type HistoryRecord, isWriteOff, parseWriteOff } from '../../core/budgets/write-off.ts';
import { shardOf } from '../../core/lease/protocol/shard.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import { digestOf } from '../../lib/wire/digest.ts';
import { WRITE_OFFS_PREFIX } from '../shards/shard-store.ts';
import { parseJsonMap } from '../store/json-map.ts';
import {
  isAsRead,
  KEY_PREFIX,
  MAX_WRITE_CHANGES,
  type Store,
  type StoreChange,
  type StoreEntry,
  type WriteCondition,
} from '../store/store.ts';
import { whilePending } from '../store/while-pending.ts';

const PENDING_PREFIX = `${KEY_PREFIX}v1/budgets/asked/`;
export const ACTIONS_PREFIX = `${KEY_PREFIX}v1/budgets/acts/`;

/** How long to wait for the owner to apply a change. It is shorter than the command's timeout. */
const WAIT_MS = 3_500;
const POLL_MS = 20;

/** The most changes that one call of `queue` or `recordResults` accepts. Each change has two keys. */
export const MAX_BATCH = MAX_WRITE_CHANGES / 2;

/** A budget change that waits for its owner. */
export type PendingAction = Omit<BudgetRecord, 'result'> & { readonly entry: StoreEntry };

/** A stored change: still `pending`, or with its last result. `entry` holds that result. */
export type ActionState = { readonly outcome: BudgetResult['outcome']; readonly entry?: StoreEntry };

/** The id of an incident. It is a digest because a user may not be allowed to see the first write-off. */
function idOf([first]: Incident): string {
  return digestOf(['incident', first.act.id]).slice(0, 12);
}

/** The shard whose owner applies this change. */
export function shardOfAction({ bucket }: BudgetAction): number {
  return shardOf(partsOfRule(bucket.ruleId));
}

/** The write that queues a change for the owner of its budget. */
export function toPendingWrite(action: BudgetAction, incident?: string): StoreChange {
  return { kind: 'put', key: PENDING_PREFIX + action.id, value: JSON.stringify({ ...action, incident }) };
}

/**
 * Queues budget changes in etcd, and records their results.
 *
 * @throws From any method, if the store operation fails.
 */
export class BudgetRegister {
  readonly #store: Store;
  readonly #clock: Clock;

  constructor(store: Store, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /**
   * Queues the change for the budget's owner, and waits for the result. Each id is applied at most once. The change may
   * still be applied if the outcome is `pending` or the promise rejects.
   */
  async act(given: BudgetAction): Promise<BudgetResult> {
    // Clamp the time to now. When a budget key evicts an action from its history, all older actions count as expired.
    // Evicting an action with a future timestamp would therefore expire them all.
    const action = { ...given, atMs: Math.min(given.atMs, Math.floor(this.#clock.wallMs())) };
    const [pendingKey, actionKey] = [PENDING_PREFIX + action.id, ACTIONS_PREFIX + action.id];
    const untilMs = this.#clock.nowMs() + WAIT_MS;
    let isPending = false;
    do {
      if ((await this.#read(pendingKey)) !== undefined) {
        isPending = true;
        await sleep(this.#clock, POLL_MS);
        continue;
      }
      const entry = await this.#read(actionKey);
      const record = entry && toRecord(entry);
      if (record !== undefined && (isPending || isDone(record.result)))
        return toResult(record, action, isPending);
      const conditions = [isAsRead(pendingKey, undefined), isAsRead(actionKey, entry)];
      isPending = (await this.#store.write(conditions, [toPendingWrite(action)])).kind === 'written';
    } while (this.#clock.nowMs() < untilMs);
    return { outcome: 'pending' };
  }

  /** Returns all applied changes and write-offs, oldest first. */
  async history(): Promise<HistoryRecord[]> {
    const readings = await Promise.all([
      this.#store.read(ACTIONS_PREFIX),
      this.#store.read(WRITE_OFFS_PREFIX),
    ]);
    const records = inOrder(readings.flatMap(({ entries }) => entries))
      .map(({ value }) => parseJsonMap(value))
      .flatMap<HistoryRecord>((data) => parseBudgetRecord(data) ?? parseWriteOff(data) ?? []);
    const ids = new Map<HistoryRecord, string>();
    for (const incident of toIncidents(records.filter(isWriteOff))) {
      const id = idOf(incident);
      for (const writeOff of incident) ids.set(writeOff, id);
    }
    return records
      .filter(({ result }) => isDone(result))
      .map((record) => (ids.has(record) ? { ...record, incident: ids.get(record) } : record));
  }

  /** Returns the incident with this id, or undefined if the history does not have it. */
  async incident(id: string): Promise<Incident | undefined> {
    const { entries } = await this.#store.read(WRITE_OFFS_PREFIX);
    return readIncidents(entries).find((incident) => idOf(incident) === id);
  }

  /** Returns the state of every stored change, by id. */
  async states(): Promise<Map<string, ActionState>> {
    // Read in the order in which a change moves, so that none is missed.
    const { entries: pending } = await this.#store.read(PENDING_PREFIX);
    const states = new Map<string, ActionState>();
    for (const entry of (await this.#store.read(ACTIONS_PREFIX)).entries) {
      const outcome = toRecord(entry)?.result.outcome ?? 'unknown';
      states.set(entry.key.slice(ACTIONS_PREFIX.length), { outcome, entry });
    }
    for (const id of pending.map(({ key }) => key.slice(PENDING_PREFIX.length)))
      if (states.get(id)?.outcome !== 'done') states.set(id, { outcome: 'pending' });
    return states;
  }

  /** Waits until none of these changes is pending, or until the monotonic time `untilMs`. */
  async waitFor(ids: readonly string[], untilMs: number): Promise<void> {
    const keys = new Set(ids.map((id) => PENDING_PREFIX + id));
    while (keys.size > 0 && this.#clock.nowMs() < untilMs) {
      const { entries } = await this.#store.read(PENDING_PREFIX);
      const newest = inOrder(entries.filter(({ key }) => keys.has(key))).at(-1);
      if (newest === undefined) return;
      // Reading the whole queue is expensive, so poll only the change that is likely to be applied last.
      while (this.#clock.nowMs() < untilMs && (await this.#read(newest.key)) !== undefined)
        await sleep(this.#clock, 5 * POLL_MS);
    }
  }

  /**
   * Queues changes as part of the refund of an incident. Returns false, and queues none, if one of them is pending or
   * its result has changed since `states` was read.
   */
  async queue(
    actions: readonly BudgetAction[],
    incident: string,
    states: ReadonlyMap<string, ActionState>,
  ): Promise<boolean> {
    const conditions = actions.flatMap(({ id }) => [
      isAsRead(PENDING_PREFIX + id, undefined),
      isAsRead(ACTIONS_PREFIX + id, states.get(id)?.entry),
    ]);
    const writes = actions.map((action) => toPendingWrite(action, incident));
    return (await this.#store.write(conditions, writes)).kind === 'written';
  }

  /** Calls `work` repeatedly while a change is pending in a shard that `isOwned`. Returns a function that stops this. */
  whilePending(isOwned: (shard: number) => boolean, work: () => Promise<void>): () => void {
    const shards = new WeakMap<StoreEntry, number | undefined>();
    const isDue = (entry: StoreEntry): boolean => {
      if (!shards.has(entry)) {
        const action = parseBudgetAction(parseJsonMap(entry.value));
        shards.set(entry, action && shardOfAction(action));
      }
      const shard = shards.get(entry);
      // Any replica deletes an invalid entry.
      return shard === undefined || isOwned(shard);
    };
    return whilePending(this.#store, this.#clock, PENDING_PREFIX, async ({ entries }) => {
      if (entries.some(isDue)) await work();
    });
  }

  /** The pending changes, oldest first. Invalid entries are deleted, or every replica would wait for them forever. */
  async pending(): Promise<PendingAction[]> {
    const pending: PendingAction[] = [];
    for (const entry of (await this.#store.read(PENDING_PREFIX)).entries) {
      const data = parseJsonMap(entry.value);
      const action = parseBudgetAction(data);
      if (action !== undefined) pending.push({ act: action, ...parseIncident(data), entry });
      else await this.#store.write([isAsRead(entry.key, entry)], [{ kind: 'delete', key: entry.key }]);
    }
    return pending.sort((a, b) => a.entry.modRevision - b.entry.modRevision || a.act.atMs - b.act.atMs);
  }

  /**
   * Records the results of pending changes. Returns false, and records none, if `fence` does not hold or another replica
   * recorded one first.
   */
  async recordResults(
    results: readonly (PendingAction & BudgetRecord)[],
    fence: WriteCondition,
  ): Promise<boolean> {
    const { kind } = await this.#store.write(
      [fence, ...results.map(({ entry }) => isAsRead(entry.key, entry))],
      results.flatMap(({ entry, ...record }): StoreChange[] => [
        { kind: 'delete', key: entry.key },
        { kind: 'put', key: ACTIONS_PREFIX + record.act.id, value: JSON.stringify(record) },
      ]),
    );
    return kind === 'written';
  }

  async #read(key: string): Promise<StoreEntry | undefined> {
    return (await this.#store.read(key)).entries.find((entry) => entry.key === key);
  }
}

/** Parses stored write-offs into incidents, oldest first. */
export function readIncidents(entries: readonly StoreEntry[]): Incident[] {
  return toIncidents(inOrder(entries).flatMap(({ value }) => parseWriteOff(parseJsonMap(value)) ?? []));
}

/** Returns the result for `given`, from the record with its id. `isNew` is true if it was recorded during the wait. */
function toResult({ act, result }: BudgetRecord, given: BudgetAction, isNew: boolean): BudgetResult {
  const nameOf = ({ bucket }: BudgetAction): string => JSON.stringify([bucket.ruleId, bucket.key]);
  // All budgets share one id space.
  if (nameOf(act) !== nameOf(given)) return { outcome: 'id-in-use' };
  return isDone(result) && !isNew ? { ...result, outcome: 'repeated' } : result;
}

function toRecord({ value }: StoreEntry): BudgetRecord | undefined {
  return parseBudgetRecord(parseJsonMap(value));
}

function inOrder(entries: readonly StoreEntry[]): StoreEntry[] {
  return entries.toSorted((a, b) => a.modRevision - b.modRevision);
}
