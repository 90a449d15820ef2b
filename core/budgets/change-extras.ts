// Computes how a manual action changes a budget key's top-up for the current period. An action never changes the amount
// spent.

import type { ExtraEntry, Extras } from '../bucket/extras.ts';
import type { SkippedUsage } from '../bucket/skipped-usage.ts';
import { isMap, isNonNegativeInteger } from '../common/plain-value.ts';
import { MAX_STEPS } from '../policy/value/amount.ts';
import type { BudgetAction, BudgetFigures, BudgetResult } from './budget-action.ts';

/** Maximum number of actions kept per key. Older actions can be neither retried nor undone. */
export const MAX_ENTRIES = 32;

const NO_EXTRAS: Extras = { units: 0, resetUnits: 0, fromMs: 0, entries: [] };

/** The state of a budget key before an action is applied. */
export type BudgetState = Omit<BudgetFigures, 'extra' | 'left'> & {
  readonly extras: Extras | undefined;
  /** Units that are reserved by open calls or leased to sidecars, but not yet spent. */
  readonly held: number;
  readonly leased: number;
  /** The wall-clock time at which the budget's period began. */
  readonly startMs: number;
};

/** The outcome of an action. `extras` is the new set of top-ups, and is absent if nothing changed. */
export type ExtrasChange = { readonly result: BudgetResult; readonly extras?: Extras };

/**
 * Computes the effect of an action. An undo never revokes spent, reserved or leased units. Later additions are spent
 * last.
 */
export function changeExtras(state: BudgetState, action: BudgetAction): ExtrasChange {
  const { extras: before = NO_EXTRAS, limit, spent } = state;
  const known = before.entries.find(({ id }) => id === action.id);
  if (known !== undefined)
    return { result: { outcome: 'repeated', units: known.units, ...figuresOf(state, before) } };
  if (action.atMs < Math.max(state.startMs, before.fromMs)) return { result: { outcome: 'expired' } };
  if (action.kind === 'undo') return undo(state, before, action);
  if (limit === 0) return { result: { outcome: 'forbidden' } };
  const units = action.kind === 'add' ? action.units : Math.max(0, spent - before.units);
  if (before.units + units > MAX_STEPS) return { result: { outcome: 'too-large' } };
  const entry = { id: action.id, isReset: action.kind === 'reset', atMs: action.atMs, units, kept: units };
  return done(state, raise(before, entry, units), entry);
}

/** True if an undo could revoke more units once sidecars have returned their leased shares. */
export function wantsLeased(state: BudgetState, action: BudgetAction): boolean {
  const takenOf = ({ result }: ExtrasChange): number => (result.outcome === 'done' ? result.units : 0);
  return takenOf(changeExtras({ ...state, leased: 0 }, action)) > takenOf(changeExtras(state, action));
}

/**
 * Whether a reset made at or after `atMs` is in effect. If a reset was evicted from `entries`, its time is unknown and
 * it is assumed to qualify.
 */
export function isResetSince(extras: Extras | undefined, atMs: number): boolean {
  const { entries, resetUnits, fromMs } = extras ?? NO_EXTRAS;
  if (atMs < fromMs) return resetUnits > 0;
  return entries.some((entry) => entry.isReset && entry.kept > 0 && entry.atMs >= atMs);
}

function undo(
  state: BudgetState,
  before: Extras,
  { id, atMs, of }: BudgetAction & { kind: 'undo' },
): ExtrasChange {
  const at = before.entries.findIndex((entry) => entry.id === of);
  const given = before.entries[at];
  if (given === undefined) return { result: { outcome: 'no-such-act' } };
  const later = before.entries.slice(at + 1).reduce((sum, { kept }) => sum + kept, 0);
  const units = Math.min(given.kept, figuresOf(state, before).left - state.leased - later);
  if (units <= 0) return { result: { outcome: 'spent' } };
  const entries = before.entries.with(at, { ...given, kept: given.kept - units });
  return done(
    state,
    { ...raise(before, given, -units), entries },
    { id, isReset: false, atMs, units, kept: 0 },
  );
}

function raise(extras: Extras, { isReset }: ExtraEntry, units: number): Extras {
  return { ...extras, units: extras.units + units, resetUnits: extras.resetUnits + (isReset ? units : 0) };
}

function done(state: BudgetState, changed: Extras, entry: ExtraEntry): ExtrasChange {
  const entries = [...changed.entries, entry];
  const dropped = entries.length > MAX_ENTRIES ? entries.shift() : undefined;
  const extras = { ...changed, entries, fromMs: Math.max(changed.fromMs, (dropped?.atMs ?? -1) + 1) };
  return { extras, result: { outcome: 'done', units: entry.units, ...figuresOf(state, extras) } };
}

/** The status of a budget with these top-ups. */
export function figuresOf({ limit, spent, held }: BudgetState, { units }: Extras = NO_EXTRAS): BudgetFigures {
  return { limit, extra: units, spent, left: Math.max(0, limit + units - spent - held) };
}

/** Validates JSON data as the skipped usage of a budget. */
export function isSkippedUsage(data: unknown): data is SkippedUsage[] {
  const isPeriod = (each: unknown): boolean =>
    isMap(each) &&
    Number.isFinite(each.endMs) &&
    typeof each.used === 'number' &&
    each.used >= 0 &&
    (each.extras === undefined || isExtras(each.extras));
  return Array.isArray(data) && data.every(isPeriod);
}

/** Validates JSON data as Extras. */
export function isExtras(data: unknown): data is Extras {
  const isEntry = (entry: unknown): boolean =>
    isMap(entry) &&
    typeof entry.id === 'string' &&
    typeof entry.isReset === 'boolean' &&
    [entry.atMs, entry.units, entry.kept].every(isNonNegativeInteger);
  return (
    isMap(data) &&
    [data.units, data.resetUnits, data.fromMs].every(isNonNegativeInteger) &&
    Array.isArray(data.entries) &&
    data.entries.every(isEntry)
  );
}
