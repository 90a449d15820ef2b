// Learns how long tools run, to decide how much time a call reserves before it starts.

import type { ToolTime } from '../call/cost.ts';
import { BoundedMap } from '../common/bounded-map.ts';
import { QuantileSketch } from './quantile-sketch.ts';

/**
 * Maximum number of tools to track. When it is exceeded, the least recently used tool is evicted, based on when its
 * last call ended.
 */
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

  /**
   * Returns the run time to reserve for a call to this tool. The same object is returned until another call to the tool
   * ends.
   */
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
