// Reconciles a budget against the provider's meter: used = metered + listed write-offs. No call may be in flight.
// Amounts are in base units, such as micro-dollars.

import { setTimeout as pause } from 'node:timers/promises';
import type { ControlPlaneView } from '../cli/top/control-plane-view.ts';
import { partsOfRule } from '../core/budgets/budget-name.ts';
import type { Installation } from './installation.ts';

/** The totals of one budget, or their change between two readings. */
export type Books = {
  /** Usage according to Flyball, excluding units leased to sidecars. */
  readonly used: number;
  /** Usage according to the provider. */
  readonly metered: number;
  /**
   * Write-offs in `budget history` for sidecars that exited without reporting, or whose reports a restore has undone.
   * Those sidecars may have spent part of the amount.
   */
  readonly writtenOffForSidecars: number;
  /** All other write-offs. */
  readonly writtenOffOtherwise: number;
};

const EMPTY: Books = { used: 0, metered: 0, writtenOffForSidecars: 0, writtenOffOtherwise: 0 };

/** Reports and write-offs follow an operation within seconds, but sidecars reconnect with a backoff. */
const PATIENCE_MS = 60_000;

type HistoryRow = {
  readonly act: {
    readonly kind: string;
    readonly cause?: string;
    readonly bucket: { readonly ruleId: string };
  };
  readonly result: { readonly units: number };
};

/** The usage that neither the meter nor a write-off explains; negative if usage is missing. Must be 0. */
export function unexplainedOf({ used, metered, writtenOffForSidecars, writtenOffOtherwise }: Books): number {
  const rest = used - metered - writtenOffOtherwise;
  return rest < 0 ? rest : Math.max(0, rest - writtenOffForSidecars);
}

/** Audits one budget that has no `per`. */
export class Auditor {
  readonly #flyball: Installation;
  readonly #limit: string;
  readonly #readMeter: () => Promise<number>;
  #last = EMPTY;

  /** `limit` is the name of the limit, which no other policy may have. */
  constructor(flyball: Installation, limit: string, readMeter: () => Promise<number>) {
    this.#flyball = flyball;
    this.#limit = limit;
    this.#readMeter = readMeter;
  }

  /** Resolves to the change since the last audit as soon as it balances, or after a minute at the latest. */
  async audit(): Promise<Books> {
    const endMs = performance.now() + PATIENCE_MS;
    for (; ; await pause(2_000)) {
      const isLate = performance.now() > endMs;
      // The budget may have no owner yet.
      const books = await this.#read().catch((error: unknown) =>
        isLate ? Promise.reject(error) : undefined,
      );
      if (books === undefined) continue;
      const change = subtract(books, this.#last);
      if (unexplainedOf(change) !== 0 && !isLate) continue;
      this.#last = books;
      return change;
    }
  }

  /** Returns the budget as `top` shows it. Rejects if the budget has no owner. */
  async view(): Promise<ControlPlaneView['limits'][number]> {
    const { limits }: ControlPlaneView = JSON.parse(await this.#flyball.kubectl('flyball', 'top', '--json'));
    const view = limits.find(({ limit }) => limit === this.#limit);
    if (view === undefined) throw new Error(`no operator serves the limit "${this.#limit}"`);
    return view;
  }

  async #read(): Promise<Books> {
    const [{ unit, quota, remaining }, history, metered] = await Promise.all([
      this.view(),
      this.#flyball.kubectl('flyball', 'budget', 'history', '--all-namespaces', '--json'),
      this.#readMeter(),
    ]);
    const writeOffs = history
      .split('\n')
      .flatMap((line): HistoryRow[] => (line === '' ? [] : [JSON.parse(line)]))
      .filter(({ act }) => act.kind === 'write-off' && partsOfRule(act.bucket.ruleId).limit === this.#limit);
    const isOfSidecar = ({ act: { cause = 'sidecar-lost' } }: HistoryRow): boolean =>
      cause.startsWith('sidecar-') || cause === 'restore';
    const sumOf = (rows: readonly HistoryRow[]): number =>
      rows.reduce((sum, { result }) => sum + result.units, 0);
    return {
      used: Math.round((Number(quota) - Number(remaining)) * (unit === 'USD' ? 1e6 : 1)),
      metered,
      writtenOffForSidecars: sumOf(writeOffs.filter(isOfSidecar)),
      writtenOffOtherwise: sumOf(writeOffs.filter((row) => !isOfSidecar(row))),
    };
  }
}

function subtract(now: Books, before: Books): Books {
  return {
    used: now.used - before.used,
    metered: now.metered - before.metered,
    writtenOffForSidecars: now.writtenOffForSidecars - before.writtenOffForSidecars,
    writtenOffOtherwise: now.writtenOffOtherwise - before.writtenOffOtherwise,
  };
}
