// The stops that apply to the calls of this process.

import type { Call } from '../../core/call/call.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { Stop } from '../../core/policy/stop-rule.ts';
import { denyStopped, findStop } from '../../core/stop/stop.ts';
import { activeAt } from '../../core/stop/stop-act.ts';
import type { Clock } from '../../runtime/clock.ts';

/**
 * - policies: the field `stops` of a policy.
 * - machine: `flyball stop`, run by this user.
 * - control: `flyball stop` at the control plane.
 * - runaways: quarantines of this process that neither `machine` nor `control` has yet.
 * - unsaved: quarantines, and stops from the page, of a process that saves nothing.
 */
export type StopSource = 'policies' | 'machine' | 'control' | 'runaways' | 'unsaved';

export class ActiveStops {
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #bySource = new Map<StopSource, readonly Stop[]>();
  #all: readonly Stop[] = [];

  constructor(clock: Pick<Clock, 'wallMs'>) {
    this.#clock = clock;
  }

  /** The stops that have not expired. */
  get active(): readonly Stop[] {
    return this.#all.length === 0 ? this.#all : activeAt(this.#all, this.#clock.wallMs());
  }

  /** True if an active stop targets a tool. */
  get stopsTools(): boolean {
    return this.#all.length > 0 && this.active.some(({ target }) => target.tool !== undefined);
  }

  /** Replaces all stops of one source. */
  set(source: StopSource, stops: readonly Stop[]): void {
    this.#bySource.set(source, stops);
    this.#all = [...this.#bySource.values()].flat();
  }

  /** The stop that applies to this call now, if any. `runaways`: see `findStop`. */
  find(call: Call, runaways?: readonly string[]): Stop | undefined {
    return this.#all.length === 0 ? undefined : findStop(this.#all, call, this.#clock.wallMs(), runaways);
  }

  /** The denial for a call that has not been sent; undefined if no stop applies to it now. */
  denialOf(call: Call): Denial | undefined {
    const stop = this.find(call);
    return stop && denyStopped(stop, 'STOPPED');
  }
}
