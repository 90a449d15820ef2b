// The operators and etcd are down for minutes, under traffic. Each test builds on the previous ones.

import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { AgentsUnderLimit } from '../agents-under-limit.ts';
import type { Installation } from '../installation.ts';

const POD_FILE = new URL('../manifests/scratch.yaml', import.meta.url).pathname;
const OUTAGE_S = 300;
const POLL_OPTIONS = { timeout: 120_000, interval: 1_000 };
const CONTROL_PLANE = ['deployment/flyball', 'statefulset/flyball-etcd'];

let flyball: Installation;

const inAgents = (...args: readonly string[]): Promise<string> => flyball.kubectl(...args, '-n', 'agents');
const showNewPod = (): Promise<string> => inAgents('get', 'pod/scratch', '--no-headers');

/** Requires the agents of manifests/agents.yaml under manifests/policy.yaml, and the chart's default values. */
export function describeControlPlaneOutage(installation: () => Installation): void {
  describe(`during a control plane outage of ${OUTAGE_S} s`, { timeout: (OUTAGE_S + 300) * 1_000 }, () => {
    const slices = ['endpointslices', '-l', 'kubernetes.io/service-name=code-review'];
    const readyEndpoints = 'jsonpath={.items[*].endpoints[*].conditions.ready}';
    /** Any endpoint change, however brief, produces a new version. */
    const versionOfEndpoints = (): Promise<string> =>
      inAgents('get', ...slices, '-o', 'jsonpath={.items[*].metadata.resourceVersion}');
    let injected: string;
    let versionBefore: string;

    beforeAll(async () => {
      flyball = installation();
      await inAgents('expose', 'deployment/code-review', '--port=8080');
      const readEndpoints = () => inAgents('get', ...slices, '-o', readyEndpoints);
      await vi.waitUntil(async () => (await readEndpoints()) === 'true true true', POLL_OPTIONS);
      await new AgentsUnderLimit(flyball).recover(60_000);
      injected = await flyball.kubectl('flyball', 'inject', '-f', POD_FILE);
      versionBefore = await versionOfEndpoints();
    });

    afterAll(async () => {
      await inAgents('delete', 'pod/scratch', 'service/code-review');
      await flyball.kubectl('scale', 'deployment/flyball', '-n', 'flyball', '--replicas=2');
      await flyball.kubectl('rollout', 'status', 'deployment/flyball', '-n', 'flyball', '--timeout=2m');
    });

    it('calls continue within the limit, and a new pod that has not received policies is not ready', async () => {
      const agents = new AgentsUnderLimit(flyball);
      const seen = await agents.during(async () => {
        await flyball.kubectl('scale', ...CONTROL_PLANE, '-n', 'flyball', '--replicas=0');
        await flyball.kubectl('wait', 'pod', '--all', '-n', 'flyball', '--for=delete', '--timeout=2m');
        const endMs = performance.now() + OUTAGE_S * 1_000;
        await flyball.cluster.run('kubectl', ['apply', '-f', '-'], injected);
        while (performance.now() < endMs) await agents.recover(30_000);
      });
      expect(seen.over).toBe(0);
      await expect.poll(showNewPod, POLL_OPTIONS).toContain(' 1/2 ');
    });

    it('no Service loses an endpoint, and the new pod becomes ready after recovery', async () => {
      await flyball.kubectl('scale', ...CONTROL_PLANE, '-n', 'flyball', '--replicas=1');
      await expect.poll(showNewPod, POLL_OPTIONS).toContain(' 2/2 ');
      await flyball.waitFor('Enforced=True');
      expect(await versionOfEndpoints()).toBe(versionBefore);
    });
  });
}
