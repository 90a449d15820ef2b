// How long does an edit of the policy file take to reach all sidecars of a replica?
//
// Measures from the write of the file until a sidecar acknowledges, with an idle replica and with a busy one. The
// sidecars have real streams and receive the policies, but do not compile them: a thousand compilations in one process
// would dominate the result. The compile time of one sidecar is printed separately.
// Run: npm run build, then npx --no-install node bench/policy-change.ts

import { setTimeout as pause } from 'node:timers/promises';
import { createClock } from '../lib/runtime/clock.ts';
import type { PolicyRevision } from '../lib/wire/policies-message.ts';
import { ControlPolicies } from '../sidecar/control/control-policies.ts';
import { readAccess } from '../sidecar/control/link/control-access.ts';
import { ControlLink } from '../sidecar/control/link/control-link.ts';
import { keepCalling, planPolicies, SILENT, startFleet } from './fleet.ts';
import { type Control, startControl } from './peers/control.ts';
import { median, percentile } from './percentile.ts';
import { SUBJECT_CORE } from './pinned-process.ts';
import { printRatio, printTable } from './report.ts';

const SIDECARS = 1_000;
const POLICIES = 50;
const CHANGES = 9;
const GOAL_MS = 2_000;
const POLL_MS = 10;

/** These callers keep the replica busy: each of their calls is a reserve request. */
const CALLERS = 2;
const CALLS_PER_SECOND = 500;

const NO_FILES = {
  controlCa: undefined,
  controlCert: undefined,
  controlKey: undefined,
  controlToken: undefined,
};

const clock = createClock();

/** Each edit changes one policy of many. */
function policiesOf(edit: number): string {
  return Array.from(
    { length: POLICIES },
    (_, i) => `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: bench-${i}}
spec:
  limits:
  - name: at-once
    match: {kinds: [${i === 0 ? 'LLM' : 'HTTP'}]}
    per: [agent]
    unit: Concurrency
    max: ${1_000 + (i === 0 ? edit : 0)}
`,
  ).join('---\n');
}

/** Records which sidecars have the newest revision, and when they received it. */
class Arrivals {
  #revision = 0;
  #atMs: number[] = [];
  newest: PolicyRevision = { revision: 0, documents: [] };

  add(received: PolicyRevision): void {
    if (received.revision > this.#revision) this.#atMs = [];
    this.#revision = received.revision;
    this.newest = received;
    this.#atMs.push(performance.now());
  }

  /** Resolves once every sidecar has a later revision than this one. */
  async after(revision: number): Promise<readonly number[]> {
    while (this.#revision <= revision || this.#atMs.length < SIDECARS) await pause(POLL_MS);
    return this.#atMs;
  }
}

function connect(address: string, i: number, arrivals: Arrivals): ControlLink {
  const name = `sidecar-${i}`;
  let revision = 0;
  return new ControlLink({
    addresses: [address],
    access: (to) => readAccess(NO_FILES, to, false),
    hello: () => ({
      instance: name,
      name,
      namespace: 'default',
      agent: name,
      version: '0.0.0',
      acknowledgesStops: true,
    }),
    lineage: '',
    keptIn: undefined,
    listener: {
      policies: async (received) => {
        if (received.revision > revision) arrivals.add(received);
        revision = received.revision;
        return { revision, problem: '' };
      },
      stops: () => 0,
      usedShards: () => [],
      reply: () => undefined,
      taskReply: () => undefined,
      lateReply: () => undefined,
      changed: () => undefined,
    },
    clock,
    log: SILENT,
  });
}

let edits = 0;

/**
 * Measures the milliseconds until each change reaches the first sidecar, reaches each sidecar, and is fully
 * acknowledged at the replica.
 */
async function change(control: Control, arrivals: Arrivals) {
  const firstMs: number[] = [];
  const tookMs: number[] = [];
  const knownMs: number[] = [];
  for (let i = 0; i < CHANGES; i++) {
    const { revision } = arrivals.newest;
    const startedMs = performance.now();
    control.setPolicies(policiesOf(++edits));
    const changeMs = (await arrivals.after(revision)).map((atMs) => atMs - startedMs);
    firstMs.push(Math.min(...changeMs));
    tookMs.push(...changeMs);
    while ((await control.upToDate()) < SIDECARS + CALLERS) await pause(POLL_MS);
    knownMs.push(performance.now() - startedMs);
  }
  return { firstMs, tookMs, knownMs };
}

const control = await startControl(SUBJECT_CORE, policiesOf(0));
const callers = await startFleet(control.address, CALLERS);
const arrivals = new Arrivals();
const links = Array.from({ length: SIDECARS }, (_, i) => connect(control.address, i, arrivals));
await arrivals.after(0);

const calm = await change(control, arrivals);
const stop = keepCalling(callers, { callsPerSecond: CALLS_PER_SECOND, lastsMs: 0, next: () => ({}) });
const busy = await change(control, arrivals);
stop();

const compileMs: number[] = [];
for (let i = 0; i < CHANGES; i++) {
  const startedMs = performance.now();
  await new ControlPolicies(function* (load, revision) {
    yield* planPolicies(load, revision);
  }).applyRevision(arrivals.newest);
  compileMs.push(performance.now() - startedMs);
}
console.log(`${SIDECARS} sidecars, ${POLICIES} policies of which one changes, ${CHANGES} times`);
printTable(
  ['replica', 'first ms', 'p50 ms', 'p99 ms', 'last ms', 'all known ms'],
  [
    ['does nothing else', calm] as const,
    [`is asked ${CALLERS * CALLS_PER_SECOND} times a second`, busy] as const,
  ].map(([name, { firstMs, tookMs, knownMs }]) => [
    name,
    median(firstMs).toFixed(0),
    percentile(tookMs, 50).toFixed(0),
    percentile(tookMs, 99).toFixed(0),
    Math.max(...tookMs).toFixed(0),
    median(knownMs).toFixed(0),
  ]),
);
console.log(`a sidecar compiles them in ${median(compileMs).toFixed(1)} ms`);
printRatio('policy_change_p99_vs_2_s', percentile(calm.tookMs, 99) / GOAL_MS);
printRatio('policy_change_p99_busy_vs_2_s', percentile(busy.tookMs, 99) / GOAL_MS);
for (const link of links) void link.close();
await Promise.all(callers.map((caller) => caller.close()));
await control.stop();
process.exit(0);
