// What does the admission queue cost a call, when it is empty and when it holds 10 to 10,000 others?
//
// A waiting call is decided and held, and later woken, allowed and settled. Consecutive calls are from different
// agents, with one of five weights. They wait in one queue, or each for its own bucket.

import { type Call, UNKNOWN } from '../core/call/call.ts';
import { createModelCost } from '../core/call/cost.ts';
import type { DecideRequest } from '../core/chain/decide-request.ts';
import { Decider } from '../core/decide/decider.ts';
import { parsePolicy } from '../core/policy/parse.ts';
import { planPolicySet } from '../core/policy/plan.ts';
import { printRatio, printTable } from './report.ts';
import { alternate } from './slices.ts';

const ROUNDS = 21;
const CALLS = 1_000;
const WAITING = [10, 100, 1_000, 9_999];

const TOKENS = { input: 1, cacheReads: 0, output: 1 };
const COST = createModelCost(
  { learned: TOKENS, typical: TOKENS, strict: TOKENS, known: TOKENS, outputBounded: true },
  undefined,
);

/** A benchmark case. `step` runs the complete lifecycle of one call. */
type Peer = { readonly name: string; readonly step: () => void };

function createDecider(limit: object, priority = 'Normal'): Decider {
  const parsed = parsePolicy({
    apiVersion: 'flyball.dev/v1alpha1',
    kind: 'RateLimitPolicy',
    metadata: { name: 'bench' },
    spec: { priority, limits: [{ name: 'calls', unit: 'Requests', ...limit }] },
  });
  if (parsed.kind !== 'valid') throw new Error(JSON.stringify(parsed.problems));
  const decider = new Decider({ maxBuckets: 1e5, maxKeysPerAgent: 1e5, maxChains: 1e5 });
  decider.apply(planPolicySet([parsed.policy], { labels: {}, namespaceLabels: {} }, 1), 0);
  return decider;
}

function requestOf(agent: number): DecideRequest {
  const call: Call = {
    kind: 'LLM',
    tenant: 'agents',
    agent: `agent-${agent}`,
    agentListed: true,
    pod: 'pod',
    session: 'pod',
    user: UNKNOWN,
    userVerified: false,
    tool: UNKNOWN,
    toolNames: [],
    model: 'model',
    upstream: 'openai',
    method: '',
    path: '',
    inputTokens: 0,
    maxOutputTokens: 0,
    args: undefined,
  };
  const weightUnder = (): number => 2 ** (agent % 5);
  return {
    call,
    cost: COST,
    metering: 'complete',
    hold: { maxHoldMs: 60_000 },
    callerHash: () => agent,
    weightUnder,
  };
}

function allowed(name: string, action: string, priority?: string): Peer {
  const decider = createDecider({ rates: [{ limit: 1e9, window: '1s' }], onLimit: { action } }, priority);
  const request = requestOf(0);
  const step = (): void => {
    const decision = decider.decide(request, 0);
    if (decision.kind !== 'allow') throw new Error(`not allowed but ${decision.kind}`);
    decider.settle(decision.reservation, undefined, 0);
  };
  return { name, step };
}

/** In each millisecond one call leaves the queue, and its agent calls again. */
function waiting(name: string, calls: number, limit: object): Peer {
  const decider = createDecider({ ...limit, onLimit: { maxWait: '60s' } });
  const requests = new Map(
    Array.from({ length: calls }, (_, at) => requestOf(at)).map((each) => [each.call, each]),
  );
  let nowMs = 0;
  const hold = (request: DecideRequest): void => {
    while (decider.decide(request, nowMs).kind === 'allow');
  };
  for (const request of requests.values()) {
    hold(request);
    if ('per' in limit) nowMs += 1;
  }
  const step = (): void => {
    nowMs = Math.max(nowMs, decider.nextWakeMs());
    const woken = decider.wake(nowMs);
    for (const { held, decision } of woken) {
      if (decision.kind === 'allow') decider.settle(decision.reservation, undefined, nowMs);
      hold(requests.get(held.call) as DecideRequest);
    }
    if (decider.counts.held !== calls) throw new Error(`${decider.counts.held} calls wait, and not ${calls}`);
    if (woken.length === 0) step();
  };
  return { name, step };
}

const peers = [
  allowed('allowed, Deny', 'Deny'),
  allowed('allowed, Hold and a priority', 'Hold', 'Critical'),
  ...WAITING.map((calls) =>
    waiting(`${calls} in one line`, calls, { rates: [{ limit: 1_000, burst: 1, window: '1s' }] }),
  ),
  ...WAITING.map((calls) =>
    waiting(`${calls} lines`, calls, {
      per: ['agent'],
      rates: [{ limit: Math.ceil(60_000 / calls), burst: 1, window: '1m' }],
    }),
  ),
];

const slices = await alternate(peers, ROUNDS, async ({ step }) => {
  const startMs = performance.now();
  for (let calls = 0; calls < CALLS; calls++) step();
  return { us: (1_000 * (performance.now() - startMs)) / CALLS };
});

printTable(
  ['calls', 'us each'],
  peers.map(({ name }) => [name, slices.median(name, 'us').toFixed(2)]),
);
printRatio(
  'allowed_with_queue_vs_without',
  slices.ratio('allowed, Hold and a priority', 'allowed, Deny', 'us'),
);
printRatio('held_among_9999_vs_100', slices.ratio('9999 in one line', '100 in one line', 'us'));
printRatio('held_in_9999_lines_vs_100', slices.ratio('9999 lines', '100 lines', 'us'));
