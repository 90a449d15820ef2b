// Simulated sidecars that come and go, like the pods of Jobs.

import { DEFAULT_HOLD } from '../sidecar/call/deadline.ts';
import { FleetSidecar, type Habit, repeat } from './fleet.ts';

/** Sidecars that start or shut down at the same time when the whole fleet does. */
const AT_ONCE = 50;

/** Totals since the start, including those of the sidecars that have ended. */
export type FleetCounts = FleetSidecar['counts'] & {
  readonly started: number;
  readonly ended: number;
  /** The sidecars that received no policies in time, or whose first call was denied. */
  readonly failedFirstCalls: number;
};

/** A fleet of constant size. A new pod has the agent name of the pod that it replaces. */
export class ChurningFleet {
  readonly #name: string;
  readonly #addresses: readonly string[];
  /** The sidecars that make calls. A position is empty while its sidecar starts. */
  readonly #ready: (FleetSidecar | undefined)[] = [];
  /** The sidecars that have not finished shutting down. */
  readonly #live = new Set<FleetSidecar>();
  readonly #replacements = new Set<Promise<unknown>>();
  /** The calls that are counted here are those of ended sidecars. */
  readonly #counts = { made: 0, allowed: 0, denied: 0, alone: 0, started: 0, ended: 0, failedFirstCalls: 0 };
  #habit: Habit = { callsPerSecond: 0, lastsMs: 0, hold: DEFAULT_HOLD, next: () => ({}) };
  #stops: (() => void)[] = [];

  /** `name` is the prefix of the agents' names, and `addresses` are those of the control replicas. */
  constructor(name: string, addresses: readonly string[]) {
    this.#name = name;
    this.#addresses = addresses;
  }

  get counts(): FleetCounts {
    const counts = { ...this.#counts };
    for (const sidecar of this.#live) addCalls(counts, sidecar);
    return counts;
  }

  /** Starts the sidecars. Each makes one call. */
  async start(count: number): Promise<void> {
    await inParallel(count, (at) => this.#start(at));
  }

  /** Sets the traffic, and the number of random sidecars that are replaced each second. */
  run(habit: Habit, replacedPerSecond: number): void {
    for (const stop of this.#stops) stop();
    this.#habit = habit;
    const pick = (): number => Math.floor(Math.random() * this.#ready.length);
    const call = (): void => void this.#ready[pick()]?.call(habit.next(), habit.lastsMs, habit.hold);
    this.#stops = [
      repeat(habit.callsPerSecond * this.#ready.length, call),
      repeat(replacedPerSecond, () => this.#replace(pick())),
    ];
  }

  /** Shuts all sidecars down cleanly. */
  async close(): Promise<void> {
    for (const stop of this.#stops) stop();
    await Promise.all(this.#replacements);
    await inParallel(this.#ready.length, (at) => this.#end(at));
  }

  #replace(at: number): void {
    if (this.#ready[at] === undefined) return;
    const replacement = Promise.all([this.#end(at), this.#start(at)]);
    this.#replacements.add(replacement);
    void replacement.then(() => this.#replacements.delete(replacement));
  }

  async #start(at: number): Promise<void> {
    const agent = `${this.#name}-${at}`;
    // The name is as long as that of a Deployment's pod.
    const pod = `${agent}-7d9f8b6c5d-${(this.#counts.started++).toString(36).padStart(5, '0')}`;
    const sidecar = new FleetSidecar(pod, this.#addresses, agent);
    this.#live.add(sidecar);
    const decision = await sidecar.connect().then(
      () => sidecar.call(this.#habit.next(), this.#habit.lastsMs, this.#habit.hold),
      () => 'deny',
    );
    if (decision !== 'allow') this.#counts.failedFirstCalls += 1;
    this.#ready[at] = sidecar;
  }

  async #end(at: number): Promise<void> {
    const sidecar = this.#ready[at];
    if (sidecar === undefined) return;
    this.#ready[at] = undefined;
    await sidecar.close();
    this.#live.delete(sidecar);
    addCalls(this.#counts, sidecar);
    this.#counts.ended += 1;
  }
}

function addCalls(sum: FleetSidecar['counts'], { counts }: FleetSidecar): void {
  sum.made += counts.made;
  sum.allowed += counts.allowed;
  sum.denied += counts.denied;
  sum.alone += counts.alone;
}

/** Runs `action` for each number below `count`, at most AT_ONCE at a time. */
async function inParallel(count: number, action: (at: number) => Promise<void>): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) await action(next++);
  };
  await Promise.all(Array.from({ length: AT_ONCE }, work));
}
