// How much does a shared limit add to the cost of a decision?
//
// Compares a limit of which this process has a share with a local limit, in short alternating slices. Neither is ever
// full.

import { createRequestCost } from '../core/call/cost.ts';
import type { DecideRequest } from '../core/chain/decide-request.ts';
import { Decider } from '../core/decide/decider.ts';
import { shardOf } from '../core/lease/protocol/shard.ts';
import { SidecarShares } from '../core/lease/sidecar/sidecar-shares.ts';
import { planPolicySet, type Reach } from '../core/policy/plan.ts';
import type { Policy } from '../core/policy/policy.ts';
import { median } from './percentile.ts';
import { printRatio, printTable } from './report.ts';

const ROUNDS = 401;
const CALLS = 200;
const WIDE = 1e9;

const POLICY: Policy = {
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
  limits: [
    {
      name: 'calls',
      match: {},
      per: ['agent'],
      unit: 'Requests',
      bound: { kind: 'rates', rates: [{ limit: WIDE, windowMs: 1_000, burst: WIDE, strict: false }] },
      countsCacheReads: false,
      reserve: 'Learned',
      onLimit: { kind: 'Deny' },
      warnAt: [],
      mode: 'Enforce',
    },
  ],
};

const REQUEST: DecideRequest = {
  call: {
    kind: 'HTTP',
    tenant: 'agents',
    agent: 'a',
    agentListed: true,
    user: 'u',
    userVerified: false,
    session: 's',
    tool: 't',
    toolNames: ['t'],
    model: 'm',
    upstream: 'x',
    pod: 'p',
    method: '',
    path: '',
    inputTokens: 0,
    maxOutputTokens: 0,
    args: undefined,
  },
  cost: createRequestCost(),
  metering: 'complete',
  maxHoldMs: 0,
  callerHash: () => 1,
};

function createDecider(reach: Reach): Decider<SidecarShares> {
  const decider = new Decider({ maxBuckets: 100, maxKeysPerAgent: 100, maxChains: 100 }, {}, SidecarShares);
  decider.apply(planPolicySet([POLICY], { labels: {}, namespaceLabels: {} }, 1, reach), 0);
  return decider;
}

/** A decider whose share from the owner is larger than it will ever use. */
function createSharing(): Decider<SidecarShares> {
  const decider = createDecider('cluster');
  const shares = decider.shared?.of(shardOf({ namespace: POLICY.namespace, policy: POLICY.name }));
  shares?.setOwnerLeases(true, 0);
  decider.decide(REQUEST, 0);
  const answers = (shares?.takeReports(0).shares ?? []).map(({ bucket, session, seq }) => ({
    bucket,
    session,
    number: 1,
    asOf: seq,
    leasedTotal: WIDE,
    part: 0.5,
    share: WIDE,
    elsewhere: 0,
    isCalm: true,
    goodMs: WIDE,
    periodEndMs: 0,
    deniedUnits: 0,
    denyMs: 0,
    turnMs: 0,
  }));
  shares?.take({ equalParts: [], shares: answers, closed: [] }, 0);
  return decider;
}

/** Nanoseconds of a decision and its settlement. */
function timeSlice(decider: Decider<SidecarShares>, nowMs: number): number {
  const startedNs = process.hrtime.bigint();
  for (let i = 0; i < CALLS; i++) {
    const decision = decider.decide(REQUEST, nowMs);
    if (decision.kind !== 'allow') throw new Error(`the limit is wide, and yet: ${decision.kind}`);
    decider.settle(decision.reservation, undefined, nowMs);
  }
  return Number(process.hrtime.bigint() - startedNs) / CALLS;
}

const own = createDecider('process');
const shared = createSharing();
const rounds = Array.from({ length: ROUNDS }, (_, round) => {
  const nowMs = 2_000 + round;
  return { own: timeSlice(own, nowMs), shared: timeSlice(shared, nowMs) };
}).slice(ROUNDS / 2);

const ownNs = median(rounds.map((round) => round.own));
const sharedNs = median(rounds.map((round) => round.shared));
printTable(
  ['limit', 'ns to decide and settle'],
  [
    ['of this process', ownNs.toFixed(0)],
    ['shared, and decided here', sharedNs.toFixed(0)],
  ],
);
printRatio('shared_decision_vs_own', median(rounds.map((round) => round.shared / round.own)));
