// Runs many sidecars in this process. Each has its decision logic and its control plane client, but no proxy.

import { execFileSync } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import type { Call } from '../core/call/call.ts';
import { createRequestCost, NOTHING } from '../core/call/cost.ts';
import { UNIT_INDEX, VECTOR_LENGTH } from '../core/call/unit.ts';
import { type HoldPolicy, NO_HOLD } from '../core/chain/hold-policy.ts';
import type { FinalDecision } from '../core/decide/decision.ts';
import type { PolicySet } from '../core/policy/plan.ts';
import { planInSteps } from '../core/policy/plan-in-steps.ts';
import type { PolicyLoad } from '../core/policy/policy-source.ts';
import { NAMESPACE_NAME_LABEL } from '../core/policy/value/selector.ts';
import { createClock } from '../lib/runtime/clock.ts';
import type { Log } from '../lib/runtime/log.ts';
import { readSettings } from '../lib/runtime/settings.ts';
import { createTelemetry } from '../lib/runtime/telemetry.ts';
import { Governor } from '../sidecar/call/governor.ts';
import { createMetrics } from '../sidecar/call/metrics.ts';
import { ControlPlane } from '../sidecar/control/control-plane.ts';
import { SIDECAR_SETTINGS, type SidecarSettings } from '../sidecar/settings/settings.ts';
import { DECIDER_BOUNDS } from '../sidecar/start/bounds.ts';
import { LOAD_CORE } from './pinned-process.ts';

/** Sidecars that connect at the same time. */
const AT_ONCE = 50;

/** The interval of the timer that starts the calls that are due. */
const PACE_MS = 10;

/** A process that falls behind makes up for the missed actions of this time, or for this many if that is more. */
const MAX_LATE_MS = 30;
const MAX_LATE_ACTIONS = 200;

/** How often a sidecar that is shutting down checks whether its calls have ended. */
const CLOSE_POLL_MS = 100;

/** The bounds of a real sidecar, shares included, reduced so that thousands of sidecars fit in one process. */
const BOUNDS = { ...DECIDER_BOUNDS, maxBuckets: 64, maxKeysPerAgent: 64, maxChains: 64 };
const LABELS = { labels: {}, namespaceLabels: { [NAMESPACE_NAME_LABEL]: 'default' } };

const CALL: Call = {
  kind: 'LLM',
  tenant: 'default',
  agent: 'agent',
  agentListed: true,
  user: 'u0',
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
};

/** The cost of every call, in micro-dollars: one cent. */
export const CALL_MICROS = 10_000;

const COST = Array.from(createRequestCost(), (amount, at) =>
  at < NOTHING && at % VECTOR_LENGTH === UNIT_INDEX.USD ? CALL_MICROS : amount,
);

/** A log that discards everything. */
export const SILENT: Log = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
};

const clock = createClock();
const settings = defaultSettings();

/** Compiles the policies of a control plane as a sidecar does. */
export function planPolicies(load: PolicyLoad, revision: number): Generator<undefined, PolicySet> {
  if (load.kind === 'broken') throw new Error('the policies are not valid');
  return planInSteps(load.policies, LABELS, revision, 'cluster');
}

/** A simulated sidecar. */
export class FleetSidecar {
  /** Call counts. `alone` counts the calls that were allowed or denied without waiting for an owner. */
  readonly counts = { made: 0, allowed: 0, denied: 0, alone: 0 };
  /** The time at which the sidecar received a stop order, or undefined while it has none. */
  stoppedAtMs: number | undefined;
  readonly #name: string;
  readonly #agent: string;
  readonly #plane: ControlPlane;
  readonly #governor: Governor;
  /** The calls that have not ended yet. */
  #openCalls = 0;

  /** `name` is the pod's name. `address` has the addresses of one or more control replicas. */
  constructor(name: string, address: string | readonly string[], agent = name) {
    this.#name = name;
    this.#agent = agent;
    this.#plane = new ControlPlane({
      control: { addresses: [address].flat(), isEncrypted: false },
      workload: { tenant: 'default', agent, agents: undefined, user: undefined, pod: name },
      settings,
      version: '0.0.0',
      clock,
      log: SILENT,
      metrics: createMetrics(createTelemetry(clock)),
      stopsChanged: (stops) => {
        this.#governor.active.setStops('control', stops);
        this.stoppedAtMs = stops.length > 0 ? performance.now() : undefined;
      },
    });
    this.#governor = new Governor(BOUNDS, clock, { shared: this.#plane.limits, Shares: this.#plane.Shares });
  }

  /** Resolves once the policies of the control plane are active. */
  async connect(): Promise<void> {
    const governor = this.#governor;
    await this.#plane.start(governor, function* (load, revision) {
      governor.apply(yield* planPolicies(load, revision));
    });
    if (this.#governor.active.policies.revision === 0)
      throw new Error(`${this.#name} has heard of no policies`);
  }

  /** Makes a call that lasts `lastsMs`. Resolves when the call is decided. */
  async call(change: Partial<Call>, lastsMs: number, hold = NO_HOLD): Promise<FinalDecision['kind']> {
    this.counts.made += 1;
    this.#openCalls += 1;
    const decision = await this.#decide({ ...CALL, agent: this.#agent, pod: this.#name, ...change }, hold);
    const end = (): void => {
      if (decision.kind === 'allow') this.#governor.settle(decision.reservation, undefined);
      this.#openCalls -= 1;
    };
    this.counts[decision.kind === 'allow' ? 'allowed' : 'denied'] += 1;
    if (decision.kind === 'allow' && lastsMs > 0) setTimeout(end, lastsMs);
    else end();
    return decision.kind;
  }

  /** Waits for the open calls to end, and then shuts down as a real sidecar does. */
  async close(): Promise<void> {
    while (this.#openCalls > 0) await pause(CLOSE_POLL_MS);
    await this.#plane.close();
    this.#governor.close();
  }

  #decide(call: Call, hold: HoldPolicy): Promise<FinalDecision> | FinalDecision {
    const request = {
      call,
      cost: COST,
      metering: 'complete',
      hold,
      callerHash: () => 1,
    } as const;
    let later: (decision: FinalDecision) => void = () => undefined;
    const decision = this.#governor.decide(request, (decided) => later(decided));
    if ('kind' in decision) {
      this.counts.alone += 1;
      return decision;
    }
    return new Promise((resolve) => {
      later = resolve;
    });
  }
}

/** The traffic pattern of the fleet's agents. */
export type Habit = {
  /** The average call rate per agent. */
  readonly callsPerSecond: number;
  readonly lastsMs: number;
  /** How long the calls can wait. By default they cannot. */
  readonly hold?: HoldPolicy;
  /** Returns the attributes of the next call. */
  next(): Partial<Call>;
};

/** Connects `count` sidecars, and pins this process to the load core. */
export async function startFleet(address: string, count: number): Promise<readonly FleetSidecar[]> {
  execFileSync('taskset', ['-acp', `${LOAD_CORE}`, `${process.pid}`]);
  const sidecars = Array.from({ length: count }, (_, i) => new FleetSidecar(`agent-${i}`, address));
  for (let i = 0; i < count; i += AT_ONCE)
    await Promise.all(sidecars.slice(i, i + AT_ONCE).map((sidecar) => sidecar.connect()));
  return sidecars;
}

/** Makes calls from random sidecars until the returned function is called. */
export function keepCalling(
  sidecars: readonly FleetSidecar[],
  { callsPerSecond, lastsMs, next }: Habit,
): () => void {
  return repeat(callsPerSecond * sidecars.length, () => {
    void sidecars[Math.floor(Math.random() * sidecars.length)]?.call(next(), lastsMs);
  });
}

/** Runs `action` at this rate until the returned function is called. If this process falls far behind, it skips some. */
export function repeat(perSecond: number, action: () => void): () => void {
  const maxLateMs = Math.max(MAX_LATE_MS, (1_000 * MAX_LATE_ACTIONS) / perSecond);
  let lookedMs = performance.now();
  let due = 0;
  const timer = setInterval(() => {
    const nowMs = performance.now();
    due += (Math.min(nowMs - lookedMs, maxLateMs) / 1_000) * perSecond;
    lookedMs = nowMs;
    for (; due >= 1; due--) action();
  }, PACE_MS);
  return () => clearInterval(timer);
}

function defaultSettings(): SidecarSettings {
  const none = { get: () => undefined };
  const read = readSettings(SIDECAR_SETTINGS, { flag: none, env: none });
  if (read.kind === 'invalid') throw new Error(read.problems.join('\n'));
  return read.settings;
}
