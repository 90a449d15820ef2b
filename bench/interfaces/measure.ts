// Measures one row of the benchmark `interfaces`.

import { setTimeout as pause } from 'node:timers/promises';
import type { Comparison, Row } from '../rows.ts';
import { alternate } from '../slices.ts';
import type { Load } from './loads.ts';
import type { Rig } from './rig.ts';
import type { Counter, Subject } from './subject.ts';
import { generate } from './texts.ts';

/** One side of a comparison. Its loads are keyed by the name of the input. */
export type Side = {
  start(rig: Rig): Promise<Subject>;
  readonly loads: Readonly<Record<string, Load>>;
};

const WARM_UP_ROUNDS = 6;
const ROUNDS = 5;
/** A sidecar counts a call just after its response has ended. */
const SETTLE_MS = 100;

/** A started subject, and the usage that it must have counted. */
export class Driver implements AsyncDisposable {
  readonly subject: Subject;
  readonly #expected = new Map<Counter, number>();

  constructor(subject: Subject) {
    this.subject = subject;
  }

  /** Connects the callers of a load. `play` makes one slice of calls, and resolves to their number. */
  open(load: Load): AsyncDisposable & { play(): Promise<number> } {
    const connections = generate(load.callers, () => this.subject.connect());
    const callers = connections.map(({ post }) => load.open(this.subject, post));
    const [calls, [counter, perCall]] = [load.callers * load.calls, load.counts];
    const repeat = async (call: () => Promise<void>): Promise<void> => {
      for (let made = 0; made < load.calls; made++) await call();
    };
    return {
      play: async () => {
        await Promise.all(callers.map(repeat));
        this.#expected.set(counter, (this.#expected.get(counter) ?? 0) + calls * perCall);
        return calls;
      },
      [Symbol.asyncDispose]: async () => void (await Promise.all(connections.map(({ close }) => close()))),
    };
  }

  /** Rejects unless the subject has counted exactly what was played. */
  async checkCounted(): Promise<void> {
    await pause(SETTLE_MS);
    for (const [counter, expected] of this.#expected) {
      const counted = (await this.subject.count?.(counter)) ?? expected;
      if (counted !== expected) throw new Error(`counted ${counted} of ${expected} ${counter}`);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.subject.stop();
  }
}

/** Both sides start anew and get the same number of calls, so that V8 has optimised them equally. */
export function toRow(rig: Rig, name: string, side: Side, [reference, base]: readonly [string, Side]): Row {
  const measure: Row['measure'] = async (inputs) => {
    await using ours = new Driver(await side.start(rig));
    await using theirs = new Driver(await base.start(rig));
    const comparisons = new Map<string, Comparison>();
    for (const input of inputs)
      comparisons.set(input, await compare([ours, loadOf(side, input)], [theirs, loadOf(base, input)]));
    await Promise.all([ours.checkCounted(), theirs.checkCounted()]);
    return comparisons;
  };
  return { name, reference, inputs: Object.keys(side.loads), measure };
}

function loadOf({ loads }: Side, input: string): Load {
  const load = loads[input];
  if (load === undefined) throw new Error(`the reference has no input "${input}"`);
  return load;
}

async function compare(
  [ours, ourLoad]: [Driver, Load],
  [theirs, theirLoad]: [Driver, Load],
): Promise<Comparison> {
  await using ourCallers = ours.open(ourLoad);
  await using theirCallers = theirs.open(theirLoad);
  const peers = [
    { name: 'subject', subject: ours.subject, play: ourCallers.play },
    { name: 'reference', subject: theirs.subject, play: theirCallers.play },
  ];
  for (let round = 0; round < WARM_UP_ROUNDS; round++) await Promise.all(peers.map(({ play }) => play()));
  const slices = await alternate(peers, ROUNDS, async ({ subject, play }) => {
    const beforeMicros = subject.cpuMicros();
    const calls = await play();
    return { ms: (subject.cpuMicros() - beforeMicros) / 1_000 / calls };
  });
  return { slices, peakMib: ours.subject.peakBytes() / 2 ** 20 };
}
