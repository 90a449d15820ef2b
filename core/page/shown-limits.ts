// The limits that a viewer sees, and which of them belong to a row or to a call.

import { toPartName } from '../call/pod-name.ts';
import { UNIT_TABLE, UNITS, type Unit } from '../call/unit.ts';
import { PERIODS, periodAt } from '../common/calendar.ts';
import { toAmountOf } from '../policy/value/amount.ts';
import { isBroad, toKeyId } from '../view/limit-view.ts';
import type { LimitRow } from './page-api.ts';
import type { PageLimit, PageState } from './page-source.ts';
import { namespaceOfPolicy, reaches, sees, toNameKey, type ViewerContext } from './viewer-context.ts';

export type ShownLimit = {
  /** The row to display. `addOutlook` fills in `usedUpAt` once the blocked agents are known. */
  row: LimitRow;
  readonly view: PageLimit;
  /** The namespace whose usage the limit counts. Undefined if the limit can count any namespace. */
  readonly namespace: string | undefined;
  readonly isVisible: boolean;
  /** For a budget: when its period ends. */
  readonly endMs: number | undefined;
};

export class ShownLimits {
  /** The limits that the viewer may see: those that block, and then the most used. */
  readonly all: readonly ShownLimit[];
  /** The limits that deny the next call. They block the viewer's agents even if the viewer may not see them. */
  readonly blocking: readonly ShownLimit[];
  /** How many of them satisfy `isBroad`. */
  readonly broadBlocking: number;
  readonly #byValue = new Map<string, ShownLimit[]>();

  constructor({ limits, pod = '' }: Pick<PageState, 'limits' | 'pod'>, context: ViewerContext) {
    const endOf = createPeriodEnds(context.wallMs);
    const known = limits
      .map((view) => ({ view, namespace: namespaceOfPolicy(view.policy) ?? view.key.tenant }))
      .map((found) => ({ ...found, isVisible: sees(context, found.namespace) }))
      .filter(({ view, isVisible }) => isVisible || view.shortage !== undefined)
      .map((found) => ({
        ...found,
        row: toRow(found.view, context, pod),
      }))
      .map((found) => ({ ...found, endMs: endOf(found.row, found.view) }))
      .sort((a, b) => Number(b.row.isBlocking) - Number(a.row.isBlocking) || shareOf(b.row) - shareOf(a.row));
    this.all = known.filter(({ isVisible }) => isVisible);
    this.blocking = known.filter(({ row }) => row.isBlocking);
    this.broadBlocking = this.blocking.filter(({ view }) => isBroad(view.per)).length;
    for (const limit of this.all) {
      const owner = isCommon(limit.row) ? { namespace: limit.namespace ?? '' } : {};
      for (const [part, value] of Object.entries({ ...limit.row.key, ...owner }))
        this.#byValue.getOrInsert(toNameKey(part, value), []).push(limit);
    }
  }

  /** The agent of each run that has a limit to itself, by its pod name. */
  get runs(): Map<string | undefined, string> {
    return new Map(
      this.all.flatMap(({ row: { key, runOf } }) => (runOf === undefined ? [] : [[key.pod, runOf]])),
    );
  }

  /** The number of distinct limits, regardless of their keys. */
  get count(): number {
    return new Set(this.all.map(({ row }) => toNameKey(row.policy, row.name))).size;
  }

  /** The limits with this value in their key, in the order of `toRanked`. */
  withValue(part: string, value: string): LimitRow[] {
    return toRanked(this.#byValue.get(toNameKey(part, value)) ?? []);
  }
}

/** Returns each row once: those that block, those with a key, shared ones and Shadow ones, each most used first. */
export function toRanked(limits: Iterable<ShownLimit>): LimitRow[] {
  const rankOf = (row: LimitRow): number =>
    row.isShadow
      ? -1
      : 2 * Number(row.isBlocking) + Number(Object.keys(row.key).length > 0 && !isCommon(row));
  return Array.from(new Set(limits), ({ row }) => row).sort(
    (a, b) => rankOf(b) - rankOf(a) || shareOf(b) - shareOf(a),
  );
}

/** The used fraction of a limit; 1 means used up. */
export function shareOf({ used, quota }: LimitRow): number {
  return quota > 0 ? used / quota : 1;
}

/**
 * Whether all agents of a namespace or cluster share this key. Unused limits without a key are excluded, because they
 * may match no agent.
 */
export function isCommon({ key, used }: LimitRow): boolean {
  const parts = Object.keys(key);
  return parts.length === 0 ? used > 0 : parts.join() === 'tenant';
}

/** Whether the limit counts calls of every agent, kind, model and tool. */
export function countsAll({ match }: PageLimit): boolean {
  return Object.values(match).every((value) => value === undefined);
}

function toRow(view: PageLimit, { acts, toId }: ViewerContext, pod: string): LimitRow {
  const { policy, limit: name, key, windowSeconds, shortage } = view;
  const unit = UNITS.find((known) => known === view.unit) ?? 'Requests';
  const period = PERIODS.find((known) => known === view.period) ?? null;
  const steps = (amount: number | string = 0): number => toSteps(unit, amount);
  const quota = steps(view.burst) + steps(view.extra);
  const used = Math.max(0, quota - steps(view.remaining));
  const isShadow = view.mode === 'Shadow';
  const hasKey = used > 0 || Object.keys(key).length > 0;
  return {
    id: toId(JSON.stringify([toKeyId(view), view.burst])),
    policy,
    name,
    key,
    per: (view.per ?? Object.keys(key)).map((part) => toPartName(part, key[part] ?? pod)),
    runOf: view.runOf,
    file: view.file,
    unit,
    period,
    windowSeconds,
    isShadow,
    left: steps(view.remaining),
    isBlocking: shortage !== undefined,
    topUp: shortage && period !== null && quota > 0 ? roundUp(unit, shortage.missing) : null,
    usedUpAt: null,
    // For a rate with a burst, show the rate as the quota, and scale the usage by the used fraction of its bucket.
    ...(period === null && quota > 0
      ? { quota: steps(view.quota), used: Math.round((used / quota) * steps(view.quota)) }
      : { quota, used }),
    mayAdd: period !== null && !isShadow && quota > 0 && hasKey && reaches(acts, namespaceOfPolicy(policy)),
  };
}

/** Rounds dollars up to whole cents, and seconds to whole ones. */
function roundUp(unit: Unit, steps: number): number {
  const step = unit === 'USD' ? toSteps(unit, 0.01) : UNIT_TABLE[unit].scale;
  return step * Math.ceil(steps / step);
}

/** Converts an amount from a view to the smallest steps of its unit. */
export function toSteps(unit: Unit, amount: number | string): number {
  return Math.round(Number(amount) / Number(toAmountOf(unit, 1)));
}

/** When the period of a budget ends; undefined for other limits. */
function createPeriodEnds(wallMs: number): (row: LimitRow, view: PageLimit) => number | undefined {
  const ends = new Map<string, number>();
  return ({ period }, { timeZone = 'UTC' }) =>
    period === null
      ? undefined
      : ends.getOrInsertComputed(period + timeZone, () => periodAt({ period, timeZone }, wallMs).endMs);
}
