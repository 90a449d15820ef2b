// `make upgrade-test`: the released version is replaced by this one, process by process, while agents want more than
// their rates allow. Exits with 1 if a limit was exceeded, a call failed during the upgrade, calls did not resume after a
// step, or the audit record lost an entry. Its argument is a built checkout of the released version.

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { preferredOwner } from '../../core/lease/protocol/shard.ts';
import { createProvider } from '../../examples/provider/provider.ts';
import { SETTLED_MS } from '../../operator/membership/claim-plan.ts';
import { until } from '../sidecar/until.ts';
import { BUDGET, createJudge, POLICY, RATES, SHARD, SLOTS, unrelatedPolicy } from './limits.ts';
import { MixedCluster } from './mixed-cluster.ts';
import { SteadyCaller } from './steady-caller.ts';

const CHECKOUT = process.argv[2] ?? assert.fail('missing argument FOLDER: run make upgrade-test');
const RELEASED = join(CHECKOUT, 'bin/flyball');
const CURRENT = fileURLToPath(new URL('../../bin/flyball', import.meta.url));

const SIDECARS = ['ann', 'ben', 'cem'];

/** Sorted by owner preference, so that the returning old replica owns the limits. */
const [RETURNING = '', OWNER = '', OTHER = ''] = ['control-1', 'control-2', 'control-3'].sort((a, b) =>
  preferredOwner(SHARD, [a, b]) === a ? -1 : 1,
);

/** The agents' total demand, as a multiple of the rate. */
const OVERLOAD = 2;

/** The budget usage that an owner persists in advance. */
const AHEAD = BUDGET.burst / 64;

for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));

const { meter, url } = await createProvider();
const judge = createJudge(meter);
const slow = await createProvider({ behaviour: { thinkMs: SLOTS.callMs } });
const cluster = await MixedCluster.start(POLICY, { web: `${url}/tools`, slow: `${slow.url}/tools` });
const overloading = [
  ...RATES.map(({ tool, perSecond }) => startCallers(tool, OVERLOAD * perSecond)),
  startCallers(SLOTS.tool, (OVERLOAD * SLOTS.max * 1_000) / SLOTS.callMs, 'slow'),
];
const callers = [...overloading.flat(), ...startCallers(BUDGET.tool, 6)];

await step('the released version runs', async () => {
  for (const name of [OWNER, OTHER]) await cluster.startReplica(name, RELEASED);
  for (const name of SIDECARS) await cluster.startSidecar(name, RELEASED);
  await untilServes(OWNER);
  await untilLeased('hot');
  await addPolicy('before');
});
const entriesBefore = await readAuditEntries(RELEASED);
await upgrade('one replica is upgraded', () => cluster.startReplica(OTHER, CURRENT));
await upgrade('the owner is upgraded', async () => {
  await untilConnected(OTHER);
  await cluster.startReplica(OWNER, CURRENT);
  await untilServes(OWNER);
});
await upgrade('old sidecars get a policy from new replicas', () => addPolicy('during'));
for (const name of SIDECARS)
  await upgrade(`the sidecar ${name} is upgraded`, () => cluster.startSidecar(name, CURRENT));
const { limits } = (await cluster.viewsOf(OWNER)).shares;
checkBudgetLoss(Number(limits.find(({ limit }) => limit === BUDGET.tool)?.remaining ?? 0), AHEAD);
await step('an old replica comes back while shares are out', async () => {
  await untilLeased(BUDGET.tool);
  await cluster.startReplica(RETURNING, RELEASED);
  await untilConnected(RETURNING);
  const settledMs = meter.nowMs() + 2 * SETTLED_MS;
  await until(meter.nowMs, (nowMs) => nowMs > settledMs);
});
await step('the new replicas are killed, and the old one takes over', async () => {
  await Promise.all([OWNER, OTHER].map((name) => cluster.endReplica(name, 'kill')));
  await untilServes(RETURNING);
});
await step('a new replica replaces it', async () => {
  await cluster.startReplica(OTHER, CURRENT);
  await untilConnected(OTHER);
  await cluster.endReplica(RETURNING, 'stop');
  await untilServes(OTHER);
});

console.log('the rest of the budget is spent');
const spenders = startCallers(BUDGET.tool, 300);
await until(
  () => spenders.map((caller) => caller.count(429)),
  (counts) => counts.every((count) => count > 300),
);
for (const limit of [...RATES, BUDGET]) {
  const { calls, over } = judge(limit);
  console.log(`${limit.tool}: ${calls} calls arrived, ${over} over the limit`);
}
console.log(`${SLOTS.tool}: at most ${slow.meter.report().peakOpenCalls} of ${SLOTS.max} calls were open`);
checkLimits();
// The owner that was killed also lost what it had persisted in advance.
checkBudgetLoss(0, 2 * AHEAD);
// The last entry is for the one policy that was added since.
assert.deepEqual((await readAuditEntries(CURRENT)).slice(0, -1), entriesBefore);
process.stdout.write(await cluster.audit(CURRENT, 'verify'));
process.exit(0);

/** Starts one caller per sidecar. `perSecond` is their combined rate. */
function startCallers(tool: string, perSecond: number, upstream = 'web'): readonly SteadyCaller[] {
  return SIDECARS.map(
    (name) => new SteadyCaller(() => cluster.urlOf(name, upstream, tool), perSecond / SIDECARS.length),
  );
}

/**
 * Makes the change, and resolves once every sidecar allows calls under every limit again, and all but the budget are
 * saturated.
 */
async function step(what: string, change: () => Promise<void>): Promise<void> {
  console.log(what);
  await change();
  for (const caller of callers) caller.reset();
  await until(
    () => ({
      allowed: callers.map((caller) => caller.count(200)),
      areFull: overloading.map((each) => each.some((caller) => caller.count(429) > 0)),
    }),
    ({ allowed, areFull }) => allowed.every((count) => count >= 10) && areFull.every(Boolean),
  ).finally(checkLimits);
}

/** Like `step`, and no call may fail during the change. */
function upgrade(what: string, change: () => Promise<void>): Promise<void> {
  const check = () =>
    assert.deepEqual(
      callers.flatMap(({ failures }) => failures),
      [],
      'calls have failed',
    );
  return step(what, () => change().then(check)).then(check);
}

function checkLimits(): void {
  for (const limit of [...RATES, BUDGET]) {
    const { over } = judge(limit);
    assert.ok(over === 0, `the limit ${limit.tool} was exceeded by ${over} calls`);
  }
  const { peakOpenCalls } = slow.meter.report();
  assert.ok(peakOpenCalls <= SLOTS.max, `${peakOpenCalls} calls were open under a limit of ${SLOTS.max}`);
}

/** Returns only the audit entries, because an export also contains the current policies, which change. */
async function readAuditEntries(program: string): Promise<readonly string[]> {
  const lines = (await cluster.audit(program, 'list', '--json')).split('\n');
  return lines.filter((line) => line.startsWith('{"revision"'));
}

/** Resolves once every sidecar enforces the new revision. */
async function addPolicy(name: string): Promise<void> {
  const read = async () => (await cluster.viewsOf(OWNER)).control;
  const before = (await read()).policies?.revision ?? 0;
  cluster.addPolicy(unrelatedPolicy(name));
  await until(
    read,
    ({ sidecars }) => sidecars.filter(({ revision }) => revision > before).length === SIDECARS.length,
  );
}

function checkBudgetLoss(remaining: number, most: number): void {
  const lost = Math.max(0, BUDGET.burst - remaining - judge(BUDGET).calls);
  console.log(`${lost} of a budget of ${BUDGET.burst} calls are lost`);
  assert.ok(lost <= most, `no more than ${most} may be lost`);
}

function untilServes(replica: string): Promise<unknown> {
  return until(
    async () => (await cluster.viewsOf(replica)).control.shards.find(({ shard }) => shard === SHARD),
    (shard) => shard?.state === 'serving',
  );
}

function untilConnected(replica: string): Promise<unknown> {
  return until(
    async () => (await cluster.viewsOf(replica)).control.sidecars,
    (connected) => connected.length === SIDECARS.length,
  );
}

function untilLeased(tool: string): Promise<unknown> {
  return until(
    async () => (await cluster.viewsOf(OWNER)).shares.leases,
    (leases) => leases.some(({ limit, burst }) => limit === tool && burst > 0),
  );
}
