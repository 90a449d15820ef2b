// The cost of a tool call: one call, and the time that the tool is expected to run.

import { type CallCost, createToolCost, type ToolTime } from '../../../core/call/cost.ts';
import { ToolTimes } from '../../../core/estimate/tool-times.ts';

/** The cost of one call of a tool. */
export type MeteredTool = {
  readonly cost: CallCost;
  /** Reports a successful run of this duration. Later calls of the tool reserve time accordingly. */
  ran(ranMs: number): void;
};

/** Learns how long each tool of each upstream runs. */
export class ToolMeter {
  readonly #times = new ToolTimes();
  /** Tools without history share one time estimate, and therefore one cost object. */
  readonly #costs = new WeakMap<ToolTime, CallCost>();

  open(upstream: string, tool: string): MeteredTool {
    const name = `${upstream}\n${tool}`;
    return { cost: this.#costOf(this.#times.expect(name)), ran: (ranMs) => this.#times.learn(name, ranMs) };
  }

  #costOf(time: ToolTime): CallCost {
    const known = this.#costs.get(time);
    if (known !== undefined) return known;
    const cost = createToolCost(time);
    this.#costs.set(time, cost);
    return cost;
  }
}
