// Agents get sidecars in a namespace with a quota and a LimitRange, and their pods start without warnings and with logs in JSON.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Doctor } from '../doctor.ts';
import type { Installation } from '../installation.ts';

let flyball: Installation;

const rolledOut = (namespace: string): Promise<string> =>
  flyball.kubectl('rollout', 'status', 'deployment', '-n', namespace, '--timeout=8m');

/** Returns one line per item. */
async function list(type: string, namespace: string, path: string, ...words: readonly string[]) {
  const form = `jsonpath={range .items[*]}${path}{"\\n"}{end}`;
  const printed = await flyball.kubectl('get', type, '-n', namespace, '-o', form, ...words);
  return printed.split('\n').filter((line) => line !== '');
}

/** Ignores readiness probes: on a busy machine they may fail briefly for a real reason. */
async function failedStartupProbes(namespace: string): Promise<readonly string[]> {
  const path = '{.involvedObject.name}: {.message}';
  const warnings = await list('events', namespace, path, '--field-selector', 'type=Warning');
  return warnings.filter((line) => /Startup probe|PostStartHook/.test(line) && !line.includes('-etcd-'));
}

/** These tests delete their agents afterwards. */
export function describeQuotas(installation: () => Installation): void {
  beforeAll(async () => {
    flyball = installation();
    await flyball.apply('quota.yaml');
    await flyball.apply('policy.yaml');
    await rolledOut('agents');
  }, 600_000);

  afterAll(async () => {
    await flyball.kubectl('delete', 'namespace', 'agents', 'tight');
  }, 600_000);

  describe('a namespace with a quota', { timeout: 600_000 }, () => {
    it('gets a doctor finding before the quota rejects any pod, and the suggested fix works', async () => {
      await flyball.kubectl('label', 'namespace', 'agents', 'flyball.dev/inject=enabled');
      const doctor = new Doctor(flyball.cluster);
      await doctor.fix('quota-without-room', { at: 'resourcequota agents/compute' });
      await doctor.fix('limit-range-without-room', { at: 'limitrange tight/sizes' });
    });

    it('admits agent pods with sidecars and governs their calls', async () => {
      await flyball.kubectl('rollout', 'restart', 'deployment', '-n', 'agents');
      await flyball.kubectl('scale', 'deployment/small', '-n', 'tight', '--replicas=1');
      await rolledOut('agents');
      await flyball.waitFor('Enforced=True');
      expect(await flyball.follow('docs/kubernetes/sidecars.md#cpu-and-memory-of-sidecars')).toMatch(
        /^code-review-\S+ +Burstable +100m +128Mi +400m +256Mi$/m,
      );
    });

    it('starts no agent container until the sidecar is listening', async () => {
      const restarts = await list('pods', 'agents', '{.status.initContainerStatuses[*].restartCount}');
      expect(restarts.filter((counts) => counts === '0 0').length, restarts.join()).toBeGreaterThanOrEqual(2);
    });

    it('preserves the Guaranteed QoS class of a pod whose sidecar is limited to 100m CPU', async () => {
      await rolledOut('tight');
      const path = '{.status.qosClass} {.spec.initContainers[0].resources.limits.cpu}';
      expect(await list('pods', 'tight', path)).toEqual(['Guaranteed 100m']);
    });
  });

  describe('new agent and operator pods', { timeout: 60_000 }, () => {
    it('are not probed before they are listening', async () => {
      expect((await Promise.all(['agents', 'tight', 'flyball'].map(failedStartupProbes))).flat()).toEqual([]);
    });

    it.each([
      ['sidecar', ['-n', 'tight', 'deployment/small', '-c', 'flyball']],
      ['operator', ['-n', 'flyball', 'deployment/flyball']],
    ])('write %s logs as JSON lines', async (process, words) => {
      const lines = (await flyball.kubectl('logs', ...words)).trimEnd().split('\n');
      expect(lines.filter((line) => !/^\{.*"timestamp":"\d{4}-[\d-]+T[\d:.]+Z"/.test(line))).toEqual([]);
      expect(lines.map((line) => JSON.parse(line))).toContainEqual(
        expect.objectContaining({ process, msg: expect.stringMatching(/^listening /) }),
      );
    });
  });
}
