// What does one decision over 12 buckets cost (3 levels x 4 units), and does it retain any memory?
//
// The bare loop does the minimum for the same number of buckets: refill in floating point, check all, charge all. It
// uses typed arrays and has no refunds, reservations, debt or names. rate-limiter-flexible has one bucket in memory and
// no second limit to coordinate with. `reserve` is the decision over a known chain of buckets; `decide` also looks up
// the chain. The implementations alternate in slices of a few milliseconds. Ratios are medians of the ratios of each
// round.

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { RateLimiterMemory } from 'rate-limiter-flexible';
import { allocateBucket } from '../core/bucket/bucket-lifecycle.ts';
import { BucketTable } from '../core/bucket/bucket-table.ts';
import type { Call } from '../core/call/call.ts';
import { type CallCost, createModelCost } from '../core/call/cost.ts';
import { createCostVector, UNIT_INDEX, type Unit } from '../core/call/unit.ts';
import { type Chain, createChain } from '../core/chain/chain.ts';
import type { DecideRequest } from '../core/chain/decide-request.ts';
import { Engine, NOT_RESERVED, type ReservationId } from '../core/chain/engine.ts';
import { NO_HOLD } from '../core/chain/hold-policy.ts';
import { Decider } from '../core/decide/decider.ts';
import type { LimitRule } from '../core/policy/plan.ts';
import { planPolicySet } from '../core/policy/plan.ts';
import type { Limit } from '../core/policy/policy.ts';
import { printRatio, printTable } from './report.ts';
import { alternate } from './slices.ts';

const ROUNDS = 101;

/** The number of concurrent calls: each batch allows this many, then settles them. */
const BATCH = 100;
const BATCHES = 150;

/** Calls within one millisecond of the decision clock: about as many as one core can forward. */
const CALLS_PER_MS = 25;

/** High enough that no call is denied: this benchmark does not measure denials. */
const WIDE = 1e12;
const WINDOW_MS = 60_000;
const INITIAL_BUCKETS = 256;

const LEVELS = [[], ['agent'], ['agent', 'user']] as const;
const METERED: readonly Unit[] = ['Requests', 'InputTokens', 'OutputTokens', 'TotalTokens'];

const ESTIMATE = {
  learned: { input: 900, cacheReads: 0, output: 300 },
  typical: { input: 900, cacheReads: 0, output: 300 },
  strict: { input: 1_000, cacheReads: 0, output: 1_000 },
  known: { input: 500, cacheReads: 0, output: 0 },
  outputBounded: true,
};

/** The users take turns, so that the compiler cannot treat the buckets of a call as constants. */
const USERS = Array.from({ length: 8 }, (_, i) => `user-${i}`);

function toCall(user: string): Call {
  return {
    kind: 'LLM',
    tenant: 'agents',
    agent: 'reviewer',
    user,
    session: `session of ${user}`,
    tool: 'unknown',
    userVerified: false,
    agentListed: true,
    toolNames: [],
    model: 'gpt-4o-mini',
    upstream: 'openai',
    pod: 'pod-1',
    method: '',
    path: '',
    inputTokens: 0,
    maxOutputTokens: 0,
    args: undefined,
  };
}

const cost: CallCost = createModelCost(ESTIMATE, undefined);
const used = createCostVector();
used[UNIT_INDEX.Requests] = 1;
used[UNIT_INDEX.InputTokens] = 800;
used[UNIT_INDEX.OutputTokens] = 250;
used[UNIT_INDEX.TotalTokens] = 1_050;

const RULES: readonly LimitRule[] = planPolicySet(
  [
    {
      namespace: 'agents',
      name: 'policy',
      selector: [],
      namespaceSelector: [],
      mode: 'Enforce',
      failureMode: 'Share',
      restrictedTools: [],
      restrictedCalls: [],
      restrictedActions: [],
      allowedTools: undefined,
      agentTools: undefined,
      hideRestrictedTools: false,
      stops: [],
      priority: 'Normal',
      adaptive: undefined,
      anomaly: 'None',
      longRunning: [],
      limits: LEVELS.flatMap((per) => METERED.map((unit) => toLimit(per, unit))),
    },
  ],
  { labels: {}, namespaceLabels: {} },
  1,
).rules;

function toLimit(per: Limit['per'], unit: Unit): Limit {
  const rate = { limit: WIDE, windowMs: WINDOW_MS, burst: WIDE, strict: false };
  return {
    name: `${unit}-${per.join('-')}`,
    match: {},
    per,
    unit,
    bound: { kind: 'rates', rates: [rate] },
    countsCacheReads: false,
    reserve: 'Learned',
    onLimit: { kind: 'Deny' },
    warnAt: [],
    mode: 'Enforce',
  };
}

/** An implementation under test. `decide` is timed, and so is `settle` if it is defined. */
type Contestant = {
  readonly name: string;
  /** Allows one call of this user (an index into USERS) at this time. */
  readonly decide: (nowMs: number, user: number) => number;
  /** Settles a call, given the id that `decide` returned for it. */
  readonly settle?: (id: number, nowMs: number) => boolean;
  /** Whether settlement time is included. */
  readonly countsSettling?: boolean;
};

/** The chains of all users: the buckets of the first two levels are shared. */
function createChains(allocate: (rule: LimitRule) => number): Chain[] {
  const shared = RULES.slice(0, -METERED.length).map(allocate);
  return USERS.map(() => createChain(RULES, [...shared, ...RULES.slice(-METERED.length).map(allocate)]));
}

function createReserver(name: string, countsSettling: boolean): Contestant {
  const buckets = new BucketTable();
  const chains = createChains(({ shape }) => allocateBucket(buckets, shape, shape.capacity, 0));
  const engine = new Engine(buckets);
  return {
    name,
    countsSettling,
    decide: (nowMs, user) => {
      const reservation = engine.tryReserve(chains[user] as Chain, cost, nowMs);
      if (reservation === NOT_RESERVED) throw new Error('the limits are wide');
      return reservation;
    },
    settle: (id: ReservationId, nowMs) => engine.settle(id, used, nowMs),
  };
}

function createWholeDecision(name: string, countsSettling: boolean): Contestant {
  const decider = new Decider({ maxBuckets: 1_000, maxKeysPerAgent: 1_000, maxChains: 1_000 });
  decider.apply({ revision: 1, rules: RULES, tools: [] }, 0);
  const requests = USERS.map(
    (user): DecideRequest => ({
      call: toCall(user),
      cost,
      metering: 'complete',
      hold: NO_HOLD,
      callerHash: () => 1,
    }),
  );
  return {
    name,
    countsSettling,
    decide: (nowMs, user) => {
      const decision = decider.decide(requests[user] as DecideRequest, nowMs);
      if (decision.kind !== 'allow') throw new Error('the limits are wide');
      return decision.reservation;
    },
    settle: (id, nowMs) => decider.settle(id, used, nowMs),
  };
}

/** Keeps the arrays in an object and takes a call's buckets as an argument, like any multi-key limiter. */
class BareBuckets {
  readonly level = new Float64Array(INITIAL_BUCKETS).fill(WIDE);
  readonly capacity = new Float64Array(INITIAL_BUCKETS).fill(WIDE);
  readonly ratePerMs = new Float64Array(INITIAL_BUCKETS).fill(WIDE / WINDOW_MS);
  readonly updatedAtMs = new Float64Array(INITIAL_BUCKETS);

  take(slots: Int32Array, costAt: Uint16Array, nowMs: number): boolean {
    const { level, capacity, ratePerMs, updatedAtMs } = this;
    const count = slots.length;
    for (let i = 0; i < count; i++) {
      const slot = slots[i] as number;
      const refilled = (nowMs - (updatedAtMs[slot] as number)) * (ratePerMs[slot] as number);
      level[slot] = Math.min(capacity[slot] as number, (level[slot] as number) + refilled);
      updatedAtMs[slot] = nowMs;
      if ((level[slot] as number) < (cost[costAt[i] as number] as number)) return false;
    }
    for (let i = 0; i < count; i++) {
      const slot = slots[i] as number;
      level[slot] = (level[slot] as number) - (cost[costAt[i] as number] as number);
    }
    return true;
  }
}

function createBareLoop(): Contestant {
  const buckets = new BareBuckets();
  let slots = 0;
  const chains = createChains(() => slots++);
  return {
    name: 'bare loop',
    decide: (nowMs, user) => {
      const chain = chains[user] as Chain;
      return buckets.take(chain.rows, chain.chargeAt, nowMs) ? 0 : -1;
    },
  };
}

/** Returns nanoseconds per call for one time slice. */
function timeSlice({ decide, settle, countsSettling }: Contestant, startMs: number): number {
  const ids = new Float64Array(BATCH);
  let elapsedNs = 0n;
  for (let batch = 0; batch < BATCHES; batch++) {
    const batchMs = startMs + (batch * BATCH) / CALLS_PER_MS;
    const startedNs = process.hrtime.bigint();
    for (let i = 0; i < BATCH; i++) {
      ids[i] = decide(batchMs + Math.floor(i / CALLS_PER_MS), i % USERS.length);
    }
    if (countsSettling !== true) elapsedNs += process.hrtime.bigint() - startedNs;
    const endMs = batchMs + BATCH / CALLS_PER_MS;
    if (settle !== undefined) for (let i = 0; i < BATCH; i++) settle(ids[i] as number, endMs);
    if (countsSettling === true) elapsedNs += process.hrtime.bigint() - startedNs;
  }
  return Number(elapsedNs) / (BATCH * BATCHES);
}

async function timeFlexible(): Promise<number> {
  const limiter = new RateLimiterMemory({ points: 1e12, duration: 60 });
  const startedNs = process.hrtime.bigint();
  for (let i = 0; i < BATCH * BATCHES; i++) await limiter.consume(USERS[i % USERS.length] ?? '', 1);
  const elapsedNs = process.hrtime.bigint() - startedNs;
  return Number(elapsedNs) / (BATCH * BATCHES);
}

/** Heap bytes retained per decision, measured over a million decisions. */
function survivingBytes(contestant: Contestant): number {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void; // --expose-gc defines this global.
  timeSlice(contestant, 0);
  collect();
  const before = process.memoryUsage().heapUsed;
  for (let slice = 1; slice * BATCH * BATCHES <= 1_000_000; slice++)
    timeSlice(contestant, slice * BATCH * BATCHES);
  collect();
  return Math.max(0, process.memoryUsage().heapUsed - before) / 1_000_000;
}

const FLEXIBLE = 'rate-limiter-flexible, 1 bucket';
const bare = createBareLoop();
const reserve = createReserver('reserve', false);
const both = createReserver('reserve + settle', true);
const decide = createWholeDecision('decide', false);
const whole = createWholeDecision('decide + settle', true);

let startMs = 0;
const contestants = [bare, reserve, both, decide, whole, { name: FLEXIBLE }];
const slices = await alternate(contestants, ROUNDS, async (contestant) => {
  startMs += BATCH * BATCHES;
  return { ns: 'decide' in contestant ? timeSlice(contestant, startMs) : await timeFlexible() };
});

printTable(
  ['what', 'ns a call (median)', 'x bare loop'],
  contestants.map(({ name }) => [
    name,
    slices.median(name, 'ns').toFixed(0),
    slices.ratio(name, bare.name, 'ns').toFixed(2),
  ]),
);
const bytes = survivingBytes(whole);
console.log(`heap left by a million decisions: ${bytes.toFixed(3)} bytes each`);
printRatio('decision_vs_bare_loop', slices.ratio(reserve.name, bare.name, 'ns'));
printRatio('decision_and_settle_vs_bare_loop', slices.ratio(both.name, bare.name, 'ns'));
printRatio('decision_vs_rate_limiter_flexible', slices.ratio(decide.name, FLEXIBLE, 'ns'));
printRatio('decision_and_settle_vs_rate_limiter_flexible', slices.ratio(whole.name, FLEXIBLE, 'ns'));
printRatio('bytes_surviving_a_decision', bytes);
