// The limits that a viewer sees, and which of them belong to a row or to a call.

import { toPartName } from '../call/pod-name.ts';
import { UNITS, type Unit } from '../call/unit.ts';
import { PERIODS, periodAt } from '../common/calendar.ts';
import { toAmountOf } from '../policy/value/amount.ts';
import type { LimitRow } from './page-api.ts';
import type { PageLimit } from './page-source.ts';
import { namespaceOfPolicy, reaches, sees, toNameKey, type ViewerContext } from './viewer-context.ts';

export type ShownLimit = {
  /** The row to display. `addOutlook` fills in its remaining fields once the blocked agents are known. */
  row: LimitRow;
  readonly view: PageLimit;
  /** The namespace whose usage the limit counts. Undefined if the limit can count any namespace. */
  readonly namespace: string | undefined;
  /** For a budget: when its period ends. */
  readonly endMs: number | undefined;
};

/** The value of each key part; undefined if it is not known. */
type KeyValues = Readonly<Record<string, string | undefined>>;

export class ShownLimits {
  /** All limits, most used first. */
  readonly all: readonly ShownLimit[];
  readonly #byName = new Map<string, { readonly parts: string[]; readonly keys: Map<string, ShownLimit> }>();
  readonly #byValue = new Map<string, ShownLimit[]>();

  /** `pod` is the pod name of a standalone sidecar. */
  constructor(views: readonly PageLimit[], context: ViewerContext, pod = '') {
    const endOf = createPeriodEnds(context.wallMs);
    this.all = views
      .map((view) => ({ view, namespace: namespaceOfPolicy(view.policy) ?? view.key.tenant }))
      .filter(({ namespace }) => sees(context, namespace))
      .map((found) => ({ ...found, row: toRow(found.view, context, pod) }))
      .map((found) => ({ ...found, endMs: endOf(found.row, found.view) }))
      .sort((a, b) => shareOf(b.row) - shareOf(a.row));
    for (const limit of this.all) this.#index(limit);
  }

  /** The number of distinct limits, regardless of their keys. */
  get count(): number {
    return this.#byName.size;
  }

  has(policy: string, name: string): boolean {
    return this.#byName.has(toNameKey(policy, name));
  }

  /**
   * Finds the key of the named limit that has these values. Returns undefined if the value of one of its parts is not
   * known, because a top-up of a guessed key could go to someone else.
   */
  find(policy: string, name: string, values: KeyValues): ShownLimit | undefined {
    const named = this.#byName.get(toNameKey(policy, name));
    if (named === undefined) return undefined;
    const { parts, keys } = named;
    return keys.get(toKeyText(parts, values, values.user)) ?? keys.get(toKeyText(parts, values, undefined));
  }

  /** The limits with this value in their key, most used first. `namespace` is '' for any. */
  withValue(part: string, value: string, namespace: string): readonly ShownLimit[] {
    const found = this.#byValue.get(toNameKey(part, value)) ?? [];
    return namespace === '' ? found : found.filter((each) => (each.namespace ?? namespace) === namespace);
  }

  #index(limit: ShownLimit): void {
    const { policy, name, key } = limit.row;
    const named = this.#byName.getOrInsertComputed(toNameKey(policy, name), () => ({
      parts: Object.keys(key),
      keys: new Map<string, ShownLimit>(),
    }));
    named.keys.getOrInsert(toKeyText(named.parts, key, limit.view.verifiedUser), limit);
    const owner = isCommon(limit.row) ? { namespace: limit.namespace ?? '' } : {};
    for (const [part, value] of Object.entries({ ...key, ...owner }))
      this.#byValue.getOrInsert(toNameKey(part, value), []).push(limit);
  }
}

/** Identifies a key within its limit. Verified users have separate keys, even if they choose the same session name. */
function toKeyText(parts: readonly string[], values: KeyValues, verifiedUser: string | undefined): string {
  return [verifiedUser, ...parts.map((part) => values[part])].join('\n');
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
  const { policy, limit: name, key, windowSeconds } = view;
  const unit = UNITS.find((known) => known === view.unit) ?? 'Requests';
  const period = PERIODS.find((known) => known === view.period) ?? null;
  const steps = (amount: number | string = 0): number => toSteps(unit, amount);
  const quota = steps(view.burst) + steps(view.extra);
  const used = Math.max(0, quota - steps(view.remaining));
  const isShadow = view.mode === 'Shadow';
  const hasKey = used > 0 || Object.keys(key).length > 0;
  return {
    id: toId(JSON.stringify([policy, name, key, view.verifiedUser])),
    policy,
    name,
    key,
    per: (view.per ?? Object.keys(key)).map((part) => toPartName(part, pod)),
    unit,
    period,
    windowSeconds,
    isShadow,
    isBlocking: false,
    usedUpAt: null,
    // For a rate with a burst, show the rate as the quota, and scale the usage by the used fraction of its bucket.
    ...(period === null && quota > 0
      ? { quota: steps(view.quota), used: Math.round((used / quota) * steps(view.quota)) }
      : { quota, used }),
    mayAdd: period !== null && !isShadow && quota > 0 && hasKey && reaches(acts, namespaceOfPolicy(policy)),
  };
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
