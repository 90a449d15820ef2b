// Learns how long tools run, to decide how much time a call reserves before it starts.

import type { ToolTime } from '../call/cost.ts';
import { BoundedMap } from '../common/bounded-map.ts';
import { QuantileSketch } from './quantile-sketch.ts';

/** Maximum number of tools that are kept. The tool whose last call ended longest ago is evicted. */
export const MOST_TOOLS = 1_024;

/** Minimum number of calls before the learned time is used. With fewer, the p95 is just the maximum. */
export const WARM_CALLS = 20;

/** The reservation for a tool without history. A call that runs longer is charged for its elapsed time every second. */
export const COLD_TOOL_TIME: ToolTime = { learnedMs: 1_000, strictMs: 1_000 };

/** The sketch for run times: from 1 ms to 17 minutes, in steps of 19 %. It takes 650 bytes per tool. */
const SHAPE = { lowest: 1, octaves: 20, bucketsPerOctave: 4, memory: 200 };

type History = { readonly sketch: QuantileSketch; calls: number; time: ToolTime };

/** Learns tool run times in constant time and bounded memory (under 1 MB). Only tools that have run use memory. */
export class ToolTimes {
  /** Keyed by tool, least recently finished first. */
  readonly #tools = new BoundedMap<History>(MOST_TOOLS);

  /** The time that a call of this tool reserves. The same object until another call of the tool has ended. */
  expect(tool: string): ToolTime {
    return this.#tools.get(tool)?.time ?? COLD_TOOL_TIME;
  }

  /** Records the duration of a call to this tool. */
  learn(tool: string, ranMs: number): void {
    const history = this.#tools.get(tool) ?? {
      sketch: new QuantileSketch(SHAPE),
      calls: 0,
      time: COLD_TOOL_TIME,
    };
    history.sketch.add(ranMs, 1);
    history.calls += 1;
    if (history.calls >= WARM_CALLS) history.time = timeOf(history.sketch);
    this.#tools.setNewest(tool, history);
  }
}

function timeOf(sketch: QuantileSketch): ToolTime {
  return {
    learnedMs: Math.ceil(sketch.quantile(0.95)),
    strictMs: Math.max(COLD_TOOL_TIME.strictMs, Math.ceil(sketch.quantile(0.99))),
  };
}
