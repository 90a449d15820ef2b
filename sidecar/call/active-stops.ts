// The stops that hold for the calls of this process.

import type { Call } from '../../core/call/call.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { Stop } from '../../core/policy/stop-rule.ts';
import { denyStopped, findStop } from '../../core/stop/stop.ts';
import { activeAt } from '../../core/stop/stop-act.ts';
import type { Clock } from '../../runtime/clock.ts';

/**
 * policies: their field `stops`. machine: `flyball stop` of this user. control: that command at the control plane. runaways:
 * quarantines of this process that neither of these two has yet.
 */
export type StopSource = 'policies' | 'machine' | 'control' | 'runaways';

export class ActiveStops {
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #bySource = new Map<StopSource, readonly Stop[]>();
  #all: readonly Stop[] = [];

  constructor(clock: Pick<Clock, 'wallMs'>) {
    this.#clock = clock;
  }

  /** Those that have not ended. */
  get active(): readonly Stop[] {
    return this.#all.length === 0 ? this.#all : activeAt(this.#all, this.#clock.wallMs());
  }

  /** One of them is of a tool. */
  get stopsTools(): boolean {
    return this.#all.length > 0 && this.active.some(({ target }) => target.tool !== undefined);
  }

  /** Replaces all of one source. */
  set(source: StopSource, stops: readonly Stop[]): void {
    this.#bySource.set(source, stops);
    this.#all = [...this.#bySource.values()].flat();
  }

  /** Undefined where none holds for this call now. `runaways`: see `findStop`. */
  find(call: Call, runaways?: readonly string[]): Stop | undefined {
    return this.#all.length === 0 ? undefined : findStop(this.#all, call, this.#clock.wallMs(), runaways);
  }

  /** The denial of a call that has not been sent; undefined where none holds for it now. */
  denialOf(call: Call): Denial | undefined {
    const stop = this.find(call);
    return stop && denyStopped(stop, 'STOPPED');
  }
}
