// A cluster's side of multi-cluster budgets. One shard's owner requests chunks from the hub (a "draw"), and returns
// what it does not need. Calls and sidecars' shares spend only from the chunk (chunk-rows.ts). Invariants:
// - Only saved totals are reported, so a unit that the hub has reclaimed is never spent here, even after a crash.
// - Only one draw is in flight at a time, and only its reply is applied. A late reply could lease units that a restored
//   hub has no record of.
// - `isComplete` is sent only after every saved chunk has been reported in that session. A restored hub waits for it.

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import { chargeAtOf } from '../../chain/chain.ts';
import type { BucketName, DurableUsage, UsageRecord } from '../../key/durable-usage.ts';
import type { LimitRule, PolicySet } from '../../policy/plan.ts';
import { type ChunkReport, type Draw, type DrawReply, MAX_CHUNKS } from '../protocol/chunk-messages.ts';
import { type ChunkContext, LeasedChunk } from './leased-chunk.ts';
import type { OwnerContext } from './owner-context.ts';
import type { CallAtOwner } from './shares-outlook.ts';

/** The parts of the shard owner that `ChunkHolder` depends on. */
type HolderContext = OwnerContext &
  Pick<ChunkContext, 'recall'> & {
    /** The requests that wait for the hub. */
    waiting(): Iterable<CallAtOwner>;
  };

/**
 * A chunk to report to the hub. If the chunk's rule has never been active at this owner, only its saved record is
 * available.
 */
type ListedChunk = LeasedChunk | UsageRecord;

type OpenDraw = { readonly isComplete: boolean; readonly reports: ReadonlyMap<ListedChunk, ChunkReport> };

/** The budget chunks that this cluster holds for one shard. Call `ShardOwner.wake` after `applyReply` and `failed`. */
export class ChunkHolder {
  readonly #shard: number;
  readonly #hasHub: boolean;
  readonly #owner: HolderContext;
  readonly #context: ChunkContext;
  readonly #durable: DurableUsage;
  /** The rules whose units are leased from the hub, by id. Undefined until the first policies are applied. */
  #rules: ReadonlyMap<string, LimitRule> | undefined;
  readonly #chunks = new Map<BucketIndex, LeasedChunk>();
  readonly #byName = new Map<string, LeasedChunk>();
  #records: readonly UsageRecord[];
  readonly #due = new Set<ListedChunk>();
  #session = '';
  /** The chunks not yet reported in this session. Undefined once the hub knows that the listing is complete. */
  #unlisted: Set<ListedChunk> | undefined;
  #open: OpenDraw | undefined;
  #isDisconnected = false;
  #isAwaited = false;
  #drawnMs = Number.NEGATIVE_INFINITY;
  #nextCheckMs = Number.POSITIVE_INFINITY;

  /**
   * `id` is unique to the current term as shard owner. If it is undefined, the cluster has no hub and receives no
   * units.
   */
  constructor(shard: number, id: string | undefined, owner: HolderContext) {
    let holders = 0;
    const { decider, takeover, tuning, recall } = owner;
    this.#shard = shard;
    this.#hasHub = id !== undefined;
    this.#owner = owner;
    this.#context = {
      tables: decider.ownerBuckets.tables,
      tuning,
      recall,
      nextHolder: () => `${id}-${++holders}`,
    };
    this.#durable = decider.durable as DurableUsage; // The cast is safe because an owner always persists usage.
    this.#records = takeover.past.saved?.filter(({ chunk }) => chunk !== undefined) ?? [];
  }

  /** Call this after the decider has applied these rules. */
  apply(rules: readonly LimitRule[], nowMs: number): void {
    this.#rules = new Map(rules.filter(({ shape }) => shape.isDrawn).map((rule) => [rule.id, rule]));
    const ids = new Set(rules.map(({ id }) => id));
    for (const record of this.#records) if (ids.has(record.ruleId)) this.#forget(record);
    this.#records = this.#records.filter(({ ruleId }) => !ids.has(ruleId));
    this.wake(true, nowMs);
  }

  /**
   * Opens chunks, and finds those that need to be reported. `hasChanged` indicates that the rules or a period have
   * changed.
   */
  wake(hasChanged: boolean, nowMs: number): void {
    if (!this.#hasHub || this.#rules === undefined || (nowMs < this.#nextCheckMs && !hasChanged)) return;
    const { buckets } = this.#context.tables;
    this.#nextCheckMs = nowMs + this.#owner.tuning.chunks.checkMs;
    for (const row of buckets.chunks.keys()) this.#chunkAt(row, nowMs);
    for (const rule of this.#rules.values()) this.#openForDebts(rule, nowMs);
    for (const chunk of this.#chunks.values()) this.#check(chunk, nowMs);
    for (const record of this.#records)
      if (record.periodEndMs <= buckets.wallMs(nowMs)) this.#due.add(record);
  }

  /**
   * The next time after `afterMs` at which `wake` or `takeDraw` has work to do. Draws that are blocked on a write are
   * ignored.
   */
  nextWakeMs(afterMs: number): number {
    const nextDrawMs = this.#nextDrawMs;
    return nextDrawMs > afterMs ? Math.min(nextDrawMs, this.#nextCheckMs) : this.#nextCheckMs;
  }

  /** The earliest time at which `takeDraw` returns a draw, provided that its totals are saved. */
  get #nextDrawMs(): number {
    if (!this.#hasHub || this.#rules === undefined || this.#open !== undefined)
      return Number.POSITIVE_INFINITY;
    const isUrgent = this.#isAwaited || this.#due.size > 0 || this.#unlisted !== undefined;
    const pauseMs = isUrgent && !this.#isDisconnected ? this.#owner.tuning.chunks.pauseMs : this.#idleMs;
    // Wait for missing sidecars: one may still have a share from the previous period, which must be reported to the hub
    // as debt.
    return Math.max(this.#drawnMs + pauseMs, this.#owner.takeover.reportedByMs);
  }

  /**
   * Dequeues the request to send to the hub now. Afterwards, call `applyReply` with the reply, or `failed` if there is
   * none.
   */
  takeDraw(nowMs: number): Draw | undefined {
    if (nowMs < this.#nextDrawMs) return undefined;
    const reports = this.#toReports(nowMs);
    const listed = [...reports.keys()].filter((each) => this.#unlisted?.has(each));
    const isComplete = listed.length === this.#unlisted?.size;
    if (reports.size === 0 && !isComplete && nowMs < this.#drawnMs + this.#idleMs) return undefined;
    this.#open = { isComplete, reports };
    this.#drawnMs = nowMs;
    this.#isAwaited = false;
    return { shard: this.#shard, session: this.#session, isComplete, chunks: [...reports.values()] };
  }

  /** Applies the reply to the open draw. */
  applyReply({ session, chunks }: DrawReply, nowMs: number): void {
    if (this.#open === undefined) return;
    const { isComplete, reports } = this.#open;
    this.#open = undefined;
    this.#isDisconnected = false;
    for (const [listed, report] of reports) {
      this.#forget(listed);
      if (listed instanceof LeasedChunk) listed.reported(report);
    }
    for (const chunkReply of chunks) {
      const chunk = this.#byName.get(toText(chunkReply.name)) ?? this.#reopen(chunkReply.name, nowMs);
      if (chunk?.applyReply(chunkReply, nowMs)) this.#due.add(chunk);
    }
    for (const [listed, report] of reports) this.#close(listed, report);
    if (isComplete) this.#unlisted = undefined;
    if (session !== this.#session) this.#unlisted = new Set([...this.#chunks.values(), ...this.#records]);
    this.#session = session;
  }

  /** Call when the pending draw gets no reply. Until a draw succeeds, calls that lack units do not wait for the hub. */
  failed(nowMs: number): void {
    this.#open = undefined;
    this.#drawnMs = nowMs;
    this.#isDisconnected = true;
  }

  /**
   * Call this before deciding a request. If the cluster's chunk is too small, the call waits for more units from the
   * hub, unless the entire budget is exhausted. Deciding immediately would lower the call's output cap, or deny the
   * call until the period ends.
   */
  beforeRequest(requested: CallAtOwner, nowMs: number): 'decide' | 'wait' | 'unavailable' {
    if ((this.#rules?.size ?? 0) === 0) return 'decide';
    const { buckets } = this.#context.tables;
    const outlooks = this.#costsOf(requested, nowMs).map(({ chunk, units }) => {
      if (chunk === undefined) return 'refused';
      if (chunk.called(units, nowMs)) this.#due.add(chunk);
      return units <= buckets.levelOf(chunk.row) ? 'fits' : chunk.outlook(units, nowMs);
    });
    if (outlooks.includes('refused')) return 'unavailable';
    if (!outlooks.includes('possible')) return 'decide';
    this.#isAwaited = true;
    return this.#isDisconnected ? 'unavailable' : 'wait';
  }

  get #idleMs(): number {
    const { checkMs, quietMs } = this.#owner.tuning.chunks;
    return this.#chunks.size + (this.#rules?.size ?? 0) > 0 ? checkMs : quietMs;
  }

  /**
   * Returns the request's cost in each bucket that is leased from the hub. An overflow bucket has no chunk, because the
   * hub could not identify its keys.
   */
  #costsOf(
    { rules, call, cost }: CallAtOwner,
    nowMs: number,
  ): { readonly chunk: LeasedChunk | undefined; readonly units: number }[] {
    const { buckets, keys } = this.#context.tables;
    return rules.flatMap((id) => {
      const rule = this.#rules?.get(id);
      if (rule === undefined) return [];
      const row = keys.rowOf(rule, call, nowMs);
      const units = Math.min(cost[chargeAtOf(rule)] ?? 0, buckets.capacityOf(row));
      if (units === 0) return [];
      return {
        chunk: this.#hasHub && !keys.isOverflow(row) ? this.#chunkAt(row, nowMs) : undefined,
        units,
      };
    });
  }

  #check(chunk: LeasedChunk, nowMs: number): void {
    if (chunk.isDue(nowMs)) this.#due.add(chunk);
    const leftMs = Math.ceil(chunk.leftMs(nowMs));
    if (leftMs > 0) this.#nextCheckMs = Math.min(this.#nextCheckMs, nowMs + leftMs);
  }

  /**
   * Opens chunks for buckets that are in debt. The debt comes either from usage before the budget became multi-cluster,
   * or from shares of an earlier period.
   */
  #openForDebts(rule: LimitRule, nowMs: number): void {
    const { buckets, keys } = this.#context.tables;
    for (const { row, isOverflow } of keys.entriesOf(rule))
      if (!isOverflow && !this.#chunks.has(row) && buckets.levelOf(row) < 0) this.#chunkAt(row, nowMs);
  }

  /**
   * Reopens a chunk when the hub recalls it but this cluster has lost its record. Otherwise the hub would keep waiting
   * for those units, because it waits until a new holder reports.
   */
  #reopen(name: BucketName, nowMs: number): LeasedChunk | undefined {
    const row = this.#rules?.has(name.ruleId) ? this.#owner.decider.budgets.find(name, nowMs) : 'unknown';
    return typeof row === 'string' ? undefined : this.#chunkAt(row, nowMs);
  }

  #chunkAt(row: BucketIndex, nowMs: number): LeasedChunk {
    let chunk = this.#chunks.get(row);
    if (chunk === undefined) {
      chunk = new LeasedChunk(this.#context, this.#durable.nameOf(row), row, nowMs);
      this.#chunks.set(row, chunk);
      this.#byName.set(toText(chunk.name), chunk);
      this.#unlisted?.add(chunk);
    }
    chunk.follow(nowMs);
    return chunk;
  }

  /**
   * Builds the reports for one request to the hub. Chunks with waiting calls go first. Some room is kept for listing
   * the other chunks, because the hub may need the full list before it can lease anything.
   */
  #toReports(nowMs: number): ReadonlyMap<ListedChunk, ChunkReport> {
    const waiting = this.#waitingCosts(nowMs);
    const reports = new Map<ListedChunk, ChunkReport>();
    const first = [...waiting.keys()].slice(0, this.#unlisted === undefined ? MAX_CHUNKS : MAX_CHUNKS / 2);
    for (const queue of [first, this.#unlisted ?? [], this.#due])
      for (const listed of queue) {
        if (reports.size === MAX_CHUNKS) return reports;
        const report = this.#reportOf(listed, waiting.get(listed) ?? 0, nowMs);
        if (report !== undefined) reports.set(listed, report);
      }
    return reports;
  }

  #waitingCosts(nowMs: number): ReadonlyMap<ListedChunk, number> {
    const waiting = new Map<ListedChunk, number>();
    for (const requested of this.#owner.waiting())
      for (const { chunk, units } of this.#costsOf(requested, nowMs))
        if (chunk !== undefined) waiting.set(chunk, (waiting.get(chunk) ?? 0) + units);
    return waiting;
  }

  /** The chunk's report, or undefined until its totals are saved. */
  #reportOf(listed: ListedChunk, waiting: number, nowMs: number): ChunkReport | undefined {
    if (!(listed instanceof LeasedChunk)) return toReport(listed, this.#context.tables.buckets.wallMs(nowMs));
    listed.follow(nowMs);
    return this.#durable.hasUnsavedChunks(listed.row) ? undefined : listed.report(waiting, nowMs);
  }

  #close(listed: ListedChunk, report: ChunkReport): void {
    if (!(listed instanceof LeasedChunk)) {
      if (report.periodEndMs === 0) this.#records = this.#records.filter((record) => record !== listed);
    } else if (listed.close(report)) {
      this.#chunks.delete(listed.row);
      this.#byName.delete(toText(listed.name));
      this.#forget(listed);
    }
  }

  #forget(listed: ListedChunk): void {
    this.#due.delete(listed);
    this.#unlisted?.delete(listed);
  }
}

/** Returns the policies with every multi-cluster budget marked as leased from the hub. */
export function toDrawn(policySet: PolicySet): PolicySet {
  const draw = (rule: LimitRule): LimitRule => ({ ...rule, shape: { ...rule.shape, isDrawn: true } });
  const rules = policySet.rules.map((rule) => {
    if (rule.spansClusters !== true) return rule;
    const overrides = rule.overrides?.map((override) => ({ ...override, rule: draw(override.rule) }));
    return { ...draw(rule), ...(overrides && { overrides }) };
  });
  return { ...policySet, rules };
}

/**
 * The payer is not part of the string, because the payer is whichever user used the key first, and the hub may have
 * recorded a different one.
 */
function toText({ ruleId, key }: BucketName): string {
  return JSON.stringify([ruleId, key]);
}

/** Builds the report for a chunk that has no bucket. No units can be returned, so the whole chunk counts as spent. */
function toReport({ ruleId, kind, key, payer, chunk }: UsageRecord, wallMs: number): ChunkReport | undefined {
  if (chunk === undefined) return undefined;
  const { holder, leasedTotal, returned, most } = chunk;
  const periodEndMs = chunk.periodEndMs <= wallMs ? 0 : chunk.periodEndMs;
  const totals = { holder, periodEndMs, leasedTotal, returned, most };
  return { name: { ruleId, kind, key, payer }, ...totals, level: 0, debt: 0, wanted: 0, lacking: 0 };
}
