// The last readings of each credential, in a folder that all processes of a user share. A record has only digests,
// numbers and the names of the upstream and its windows.
//
// Writers take no lock. If two of them race, the next response corrects the record.

import { join } from 'node:path';
import { listOf, mapOf } from '../../../core/common/plain-value.ts';
import type { AccountPlan } from '../../../core/subscriptions/plan-view.ts';
import {
  isPlausible,
  type PlanWindow,
  type ReadWindow,
  unexpired,
  windowName,
} from '../../../core/subscriptions/plan-window.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { RecordStore, readRecords } from '../record-store.ts';

const FOLDER = 'plans';

export class SavedPlans {
  readonly #store: RecordStore;
  readonly #clock: Pick<Clock, 'wallMs'>;

  /** Without a state folder, the readings stay in memory. */
  constructor(stateFolder: string | undefined, clock: Pick<Clock, 'wallMs'>, log: Pick<Log, 'warn'>) {
    this.#store = new RecordStore(stateFolder && join(stateFolder, FOLDER), clock, log, 'plan readings');
    this.#clock = clock;
  }

  /** Returns the plan under this key, if it has unexpired windows, including those that another process has just saved. */
  get(key: string): AccountPlan | undefined {
    this.#store.reload(key);
    return toPlan(this.#store.get(key), this.#clock.wallMs());
  }

  /** Most responses repeat the last reading, which is then written only once a minute. */
  save(key: string, plan: AccountPlan): void {
    const known = toPlan(this.#store.get(key), this.#clock.wallMs());
    if (toComparable(known) !== toComparable(plan)) this.#store.set(key, plan);
  }

  /** Returns when any process last sent a probe for this window of a plan, or 0. */
  probedAtMs(key: string, window: PlanWindow): number {
    const probeKey = toProbeKey(key, window);
    this.#store.reload(probeKey);
    const { probedAtMs } = mapOf(this.#store.get(probeKey));
    return typeof probedAtMs === 'number' ? probedAtMs : 0;
  }

  /** Records that a probe is sent now. It is a separate record, which readers of plans skip. */
  saveProbe(key: string, window: PlanWindow): void {
    this.#store.set(toProbeKey(key, window), { probedAtMs: this.#clock.wallMs() });
  }
}

function toProbeKey(key: string, window: PlanWindow): string {
  return `${key} probe ${windowName(window)}`;
}

function toComparable(plan: AccountPlan | undefined): string | undefined {
  return JSON.stringify(plan, (name, value) => (name === 'readAtMs' ? Math.floor(value / 60_000) : value));
}

/** Returns the newest unexpired readings of each account in a state folder. Never throws, and changes no file. */
export function readSavedPlans(stateFolder: string, wallMs: number): AccountPlan[] {
  const readAtMs = ({ windows }: AccountPlan): number =>
    Math.max(...windows.map((window) => window.readAtMs));
  const plans = readRecords(join(stateFolder, FOLDER))
    .flatMap((record) => toPlan(record, wallMs) ?? [])
    .sort((a, b) => readAtMs(a) - readAtMs(b));
  return [...new Map(plans.map((plan) => [plan.account, plan])).values()];
}

function toPlan(record: unknown, wallMs: number): AccountPlan | undefined {
  const { upstream, account, windows: saved } = mapOf(record);
  const windows = unexpired(listOf(saved).filter(isWindow), wallMs).filter((window) =>
    isPlausible(window, wallMs),
  );
  const isPlan = typeof upstream === 'string' && typeof account === 'string' && windows.length > 0;
  return isPlan ? { upstream, account, windows } : undefined;
}

function isWindow(value: unknown): value is ReadWindow {
  const { usedPercent, lengthMs, resetsAtMs, readAtMs, model = '' } = mapOf(value);
  return [usedPercent, lengthMs, resetsAtMs, readAtMs].every(Number.isFinite) && typeof model === 'string';
}
