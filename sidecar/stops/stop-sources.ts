// Brings the stops of policies, of this machine and of the control plane to the calls of a sidecar.

import { isDeepStrictEqual } from 'node:util';
import { matchesGlob } from '../../core/policy/glob.ts';
import type { Stop } from '../../core/stop/stop.ts';
import { activeAt, isSameTarget, type StopAct } from '../../core/stop/stop-act.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { Lifecycle } from '../../runtime/lifecycle.ts';
import type { StopSource } from '../call/active-stops.ts';
import type { Governor } from '../call/governor.ts';
import type { SidecarParts } from '../sidecar.ts';
import { StopFile } from './stop-file.ts';

type StopParts = Pick<SidecarParts, 'workload' | 'log' | 'stopFolder' | 'stopChanged'>;

export class StopSources {
  readonly #governor: Pick<Governor, 'applyStops'>;
  readonly #clock: Clock;
  readonly #parts: StopParts;
  readonly #acts = new Map<StopSource, readonly StopAct[]>();
  #changed: (() => void) | undefined;

  constructor(governor: Pick<Governor, 'applyStops'>, clock: Clock, parts: StopParts) {
    this.#governor = governor;
    this.#clock = clock;
    this.#parts = parts;
  }

  /** Sets who is told when the governor has other stops. */
  onChange(changed: () => void): void {
    this.#changed = changed;
  }

  /** Resolves once the stops of this machine are active. */
  async followMachine(lifecycle: Lifecycle): Promise<void> {
    const { stopFolder, log } = this.#parts;
    if (stopFolder === undefined) return;
    const end = await new StopFile(stopFolder).follow((stops) => this.setActs('machine', stops), log);
    lifecycle.onStop('stops', end, 0);
  }

  /** Replaces all of one source. */
  set(source: StopSource, stops: readonly Stop[]): void {
    this.#governor.applyStops(source, stops);
    this.#changed?.();
  }

  /** The same for those of commands, of which people are told. Those of other namespaces are left out. */
  setActs(source: StopSource, all: readonly StopAct[]): void {
    const { workload, stopChanged } = this.#parts;
    const wallMs = this.#clock.wallMs();
    const before = activeAt(this.#acts.get(source) ?? [], wallMs);
    const now = activeAt(all, wallMs).filter(({ target }) =>
      matchesGlob(target.namespace ?? '*', workload.tenant),
    );
    this.#acts.set(source, now);
    this.set(source, now);
    const find = (stops: readonly StopAct[], { target }: StopAct): StopAct | undefined =>
      stops.find((other) => isSameTarget(other.target, target));
    for (const stop of before) if (find(now, stop) === undefined) stopChanged?.(stop, true);
    for (const stop of now) if (!isDeepStrictEqual(find(before, stop), stop)) stopChanged?.(stop, false);
  }
}
