// `make upgrade-test`: replicas of the released version and of this one replace each other, under the same names and
// under new ones. Exits with 1 if a replica loses track of a sidecar that may hold leases. Its argument is a built
// checkout of the released version, named after its commit.

import assert from 'node:assert/strict';
import { basename, join } from 'node:path';
import { FLYBALL } from '../../../examples/processes/member.ts';
import { createClock } from '../../../lib/runtime/clock.ts';
import { readRegisters } from '../../../operator/sidecars/register-layout.ts';
import { createEtcdStore } from '../../../operator/store/etcd-store.ts';
import { readAccess } from '../../../sidecar/control/link/control-access.ts';
import { ReplicaStream } from '../../../sidecar/control/link/replica-stream.ts';
import { until } from '../../sidecar/until.ts';
import { POLICY } from '../limits.ts';
import { MixedCluster } from '../mixed-cluster.ts';

const CHECKOUT = process.argv[2] ?? assert.fail('missing argument FOLDER: run make upgrade-test');
const RELEASED = join(CHECKOUT, 'bin/flyball');

/** More than 64, so that the released version stores several sidecars in one entry. */
const SIDECARS_PER_STEP = 70;

const NO_FILES = {
  controlCa: undefined,
  controlCert: undefined,
  controlKey: undefined,
  controlToken: undefined,
};

// Version 0.1 has no shares, and does not track missing sidecars.
if (basename(CHECKOUT).startsWith('af812ab')) process.exit(0);
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));

const cluster = await MixedCluster.start(POLICY, {});
const store = createEtcdStore({ address: { urls: [new URL(cluster.etcdUrl)] }, clock: createClock() });
const lost: string[] = [];

await step('the released version runs', 'a', RELEASED);
await step('a new replica joins it', 'b', FLYBALL);
await step('the old replica is upgraded', 'a', FLYBALL);
await cluster.endReplica('b', 'kill');
await step('a killed replica is rolled back', 'b', RELEASED);
await step('the other one is rolled back', 'a', RELEASED);
await step('a replica is upgraded again', 'b', FLYBALL);
for (const name of ['a', 'b']) await cluster.endReplica(name, 'kill');
await step('an old replica with a new name replaces both', 'c', RELEASED);
await cluster.endReplica('c', 'stop');
await step('a new replica with a new name replaces it', 'd', FLYBALL);
process.exit(0);

/** Starts a replica, and loses some more sidecars there. It must then know, and have saved, all that were ever lost. */
async function step(what: string, replica: string, program: string): Promise<void> {
  await cluster.startReplica(replica, program);
  const names = Array.from({ length: SIDECARS_PER_STEP }, (_, i) => `sidecar-${lost.length + i}`);
  const streams = await Promise.all(names.map((name) => connect(cluster.addressOf(replica), name)));
  await until(
    async () => compare(await savedBy(replica), names),
    ({ absent }) => absent.length === 0,
  );
  await Promise.all(streams.map((stream) => stream.close()));
  lost.push(...names);
  const missing = async () => (await cluster.viewsOf(replica)).control.missing.map(({ name }) => name);
  for (const read of [missing, () => savedBy(replica)])
    await until(
      async () => compare(await read(), lost),
      ({ absent, count }) => absent.length === 0 && count === lost.length,
    );
  console.log(`${what}: it has saved each of ${lost.length} missing sidecars once`);
}

/** Resolves once the replica has welcomed a sidecar with this name. */
async function connect(address: string, name: string): Promise<ReplicaStream> {
  const access = await readAccess(NO_FILES, address, false);
  const hello = { instance: name, name, namespace: 'default', agent: name };
  return new Promise((resolve) => {
    const options = { target: address, access, hello, clock: createClock() };
    const stream: ReplicaStream = new ReplicaStream(options, {
      welcomed: () => resolve(stream),
      received: () => undefined,
      drained: () => undefined,
      ended: () => resolve(connect(address, name)),
    });
  });
}

function compare(found: readonly string[], expected: readonly string[]) {
  return { count: found.length, absent: expected.filter((name) => !found.includes(name)) };
}

async function savedBy(replica: string): Promise<string[]> {
  const own = (await readRegisters(store)).filter(([name]) => name === replica);
  return own.flatMap(([, sidecars]) => sidecars.map(({ name }) => name));
}
