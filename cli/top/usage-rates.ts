// Computes the call and token rates of agents from successive views of a sidecar.

import type { AgentView, TopView } from '../../sidecar/observe/views/top-view.ts';

/** The current rates of one agent. */
export type AgentRate = { readonly callsPerSecond: number; readonly tokensPerMinute: number };

/** Rates are averaged over this time. */
const SPAN_MS = 60_000;

/** Computes rates from the sidecar views received in the last minute. */
export class UsageRates {
  readonly #views: TopView[] = [];

  /**
   * Adds the newest view. If the sidecar has restarted, its clock and totals begin at 0, so older views are discarded.
   */
  add(view: TopView): void {
    const newest = this.#views.at(-1);
    if (newest !== undefined && view.atMs < newest.atMs) this.#views.length = 0;
    this.#views.push(view);
    while ((this.#views[0]?.atMs ?? 0) < view.atMs - SPAN_MS) this.#views.shift();
  }

  /**
   * Returns the agent's rates over the last minute, including denied calls. Older sidecars do not report per-minute
   * figures. For those, the usage since the oldest view is used instead, without extrapolation.
   */
  of(agent: string): AgentRate {
    const newest = this.#views.at(-1);
    const [then, now] = [totalsOf(this.#views[0], agent), totalsOf(newest, agent)];
    const { callsLastMinute = now.calls - then.calls, tokensLastMinute = now.tokens - then.tokens } =
      newest?.agents.find((each) => each.agent === agent) ?? {};
    return { callsPerSecond: (callsLastMinute * 1_000) / SPAN_MS, tokensPerMinute: tokensLastMinute };
  }
}

/** Returns an agent's totals. They are zero if the agent is missing from the view, because it has made no call yet. */
function totalsOf(view: TopView | undefined, agent: string): { calls: number; tokens: number } {
  const row: AgentView | undefined = view?.agents.find((each) => each.agent === agent);
  if (row === undefined) return { calls: 0, tokens: 0 };
  return { calls: row.admitted + row.refused, tokens: row.inputTokens + row.outputTokens };
}
