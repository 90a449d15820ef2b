// The load of the agents: calls at a steady pace, regardless of their results. Denied calls are not retried, so the
// offered load does not depend on the responses.

import type { Sidecar } from './cluster.ts';
import type { Limit } from './limits.ts';

/** Calls of one agent under one limit. */
export type Demand = { readonly sidecar: Sidecar; readonly limit: Limit; readonly perSecond: number };

/** One call that an agent has made. */
export type Offer = { readonly agent: string; readonly policy: string; readonly atMs: number };

export type Load = {
  readonly offers: readonly Offer[];
  /** Stops making calls, and aborts the pending ones. */
  stop(): void;
};

/** An agent aborts a call that has no response after this time. */
const PATIENCE_MS = 5_000;

const BODY = JSON.stringify({
  model: 'gpt-5-mini',
  max_completion_tokens: 8,
  messages: [{ role: 'user', content: 'What next?' }],
});

/** Makes calls until `stop`. `nowMs` is the clock that timestamps the offers. */
export function startLoad(demands: readonly Demand[], nowMs: () => number): Load {
  const offers: Offer[] = [];
  const over = new AbortController();
  const timers = demands.map(({ sidecar, limit, perSecond }) =>
    setInterval(() => {
      offers.push({ agent: sidecar.agent, policy: limit.policy, atMs: nowMs() });
      void call(sidecar, limit, AbortSignal.any([over.signal, AbortSignal.timeout(PATIENCE_MS)]));
    }, 1_000 / perSecond),
  );
  return {
    offers,
    stop: () => {
      for (const timer of timers) clearInterval(timer);
      over.abort();
    },
  };
}

/** Makes one call and ignores the response, because the provider records which calls arrived. Never rejects. */
export async function call(sidecar: Sidecar, { path }: Limit, signal?: AbortSignal): Promise<void> {
  const headers = { 'content-type': 'application/json', authorization: `Bearer ${sidecar.agent}` };
  try {
    const response = await fetch(sidecar.url + path, {
      method: 'POST',
      headers,
      body: BODY,
      signal: signal ?? null,
    });
    await response.arrayBuffer();
  } catch {
    // Ignore errors: for example, a frozen sidecar never responds.
  }
}
