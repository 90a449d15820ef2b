// `make upgrade-test`: sidecars of the released version get policies with fields that they do not know. Exits with 1 if
// one exceeded a limit, or the control plane does not show it.
// Its argument is a built checkout of the released version, named after its commit.

import assert from 'node:assert/strict';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { createProvider } from '../../../examples/provider/provider.ts';
import { sendCall } from '../../send-call.ts';
import { until } from '../../sidecar/until.ts';
import { MixedCluster } from '../mixed-cluster.ts';

const CHECKOUT = process.argv[2] ?? assert.fail('missing argument FOLDER: run make upgrade-test');
const RELEASED = join(CHECKOUT, 'bin/flyball');
const CURRENT = fileURLToPath(new URL('../../../bin/flyball', import.meta.url));

// Only version 0.2 needs this test. Version 0.1 sidecars reject an entire revision for one unknown field, and 0.3
// sidecars know all the fields.
if (!basename(CHECKOUT).startsWith('c1a7f773')) {
  console.log('skipped: unknown policy fields are tested only with RELEASED=0.2');
  process.exit(0);
}
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));

/** A budget for the tool of the same name. */
const policyOf = (name: string, fields: string): string => `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: ${name}}
spec:
  limits:
  - {name: ${name}, match: {tools: [${name}]}, unit: Requests, ${fields}}
`;

const { meter, url } = await createProvider();
const SCOPED = policyOf('scoped', 'budget: {limit: 3, period: Total, scope: Cluster}');
const cluster = await MixedCluster.start(SCOPED, { web: `${url}/tools` });
await cluster.startReplica('control', CURRENT);

console.log('a released sidecar obeys a budget with a scope');
await cluster.startSidecar('running', RELEASED);
await untilShown({ running: 'reads all' });
assert.deepEqual(await spend('running', 'scoped'), { allowed: 3, deniedBy: 'scoped' });

console.log('released sidecars deny all calls under a policy with custom keys and overrides');
const overrides = '[{key: {"label:team": unknown}, limit: 2}]';
cluster.addPolicy(
  policyOf('teams', `per: ["label:team"], budget: {limit: 5, period: Total}, overrides: ${overrides}`),
);
await untilShown({ running: 'outdated' });
await cluster.startSidecar('fresh', RELEASED);
await untilShown({ running: 'outdated', fresh: 'outdated' });
for (const sidecar of ['running', 'fresh'])
  assert.deepEqual(await spend(sidecar, 'teams'), { allowed: 0, deniedBy: 'upgrade-the-sidecar' });

console.log('an upgraded sidecar obeys that policy');
await cluster.startSidecar('fresh', CURRENT);
await untilShown({ running: 'outdated', fresh: 'reads all' });
assert.deepEqual(await spend('fresh', 'teams'), { allowed: 2, deniedBy: 'teams' });
assert.equal(meter.report().total.calls, 3 + 2);
process.exit(0);

/** Calls the tool until a limit denies it, at most ten times. */
async function spend(sidecar: string, tool: string): Promise<{ allowed: number; deniedBy?: string }> {
  for (let allowed = 0; allowed < 10; allowed += 1) {
    const response = await sendCall(String(cluster.urlOf(sidecar, 'web', tool)), '{}');
    const body = await response.text();
    if (!response.ok) return { allowed, deniedBy: /"limit":"([^"]+)"/.exec(body)?.[1] ?? body };
  }
  return { allowed: 10 };
}

/** Resolves once the replica is serving and reports the expected state for each sidecar. */
function untilShown(expected: Readonly<Record<string, 'reads all' | 'outdated'>>): Promise<unknown> {
  return until(
    async () => (await cluster.viewsOf('control')).control,
    ({ shards, sidecars }) =>
      shards.every(({ state }) => state === 'serving') &&
      Object.entries(expected).every(([pod, state]) =>
        sidecars.some(
          ({ name, revision, problem }) =>
            name === pod &&
            (state === 'outdated' ? problem.includes('default/teams') : revision > 0 && problem === ''),
        ),
      ),
  );
}
