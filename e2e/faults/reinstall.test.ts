// The chart is uninstalled and reinstalled while agents run. The agents use less than half of their limit, so any
// denial is a bug.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Installation } from '../installation.ts';

const ROUNDS = Array.from({ length: 20 }, (_, at) => at + 1);
const CHART = new URL('../../helm/flyball', import.meta.url).pathname;
const AGENT = 'example.com/reporting-agent:1';

let flyball: Installation;

const inAgents = (...args: readonly string[]): Promise<string> => flyball.kubectl(...args, '-n', 'agents');

const helm = (...args: readonly string[]): Promise<string> =>
  flyball.cluster.run('helm', [...args, '--namespace', 'flyball', '--wait', '--timeout', '5m']);

/**
 * With one replica, the new agent starts right after the new owner of its limit, when that owner has the least
 * information.
 */
const install = (): Promise<string> =>
  helm('install', 'flyball', CHART, '--create-namespace', '--set', 'replicas=1');

beforeAll(async () => {
  flyball = await Installation.create('flyball-reinstall', { [AGENT]: 'e2e/faults/reporting-agent.ts' });
  await install();
  await flyball.kubectl('create', 'namespace', 'agents');
  await flyball.kubectl('label', 'namespace', 'agents', 'flyball.dev/inject=enabled');
  await flyball.apply('policy.yaml', (text) => text.replace(', burst: 10', ''));
  await flyball.kubectl('rollout', 'status', 'deployment/provider', '-n', 'models', '--timeout=2m');
  await startAgents('old', 3);
}, 600_000);

afterAll(() => flyball?.cluster.stop());

/** Starts a Deployment that the policy selects. Resolves when its pods are ready. */
async function startAgents(name: string, replicas: number): Promise<void> {
  await flyball.apply('agents.yaml', (text) =>
    text
      .replace('name: code-review', `name: ${name}`)
      .replace('replicas: 3', `replicas: ${replicas}`)
      .replaceAll('app: code-review', `app: code-review, group: ${name}`)
      .replace('example.com/agent:1', AGENT),
  );
  await inAgents('rollout', 'status', `deployment/${name}`, '--timeout=3m');
}

/** One line per call made by the Deployment's agents. */
async function callsOf(name: string): Promise<readonly string[]> {
  const text = await inAgents('logs', '--selector', `group=${name}`, '--container=agent', '--tail=-1');
  return text.split('\n').filter((line) => line !== '');
}

/** Only the new control plane can confirm that all sidecars have a version that was written after its start. */
async function untilObeyed(round: number): Promise<void> {
  await flyball.apply('policy.yaml', (text) =>
    text.replace(', burst: 10', '').replace('limit: 600', `limit: ${600 + round}`),
  );
  const generation = await inAgents('get', 'frlp', 'code-review', '-o', 'jsonpath={.metadata.generation}');
  await expect
    .poll(() => flyball.conditionOf('Enforced'), { timeout: 240_000, interval: 1_000 })
    .toMatchObject({ status: 'True', observedGeneration: Number(generation) });
}

describe('reinstalling the chart denies no calls on old or new sidecars', () => {
  const reported = new Set<string>();
  it.each(ROUNDS)('round %i', async (round) => {
    await helm('uninstall', 'flyball');
    await install();
    await startAgents('new', 1);
    // Kubelet delivers new certificates to a pod within 90 s, or when the pod changes. Every tenth round waits for it.
    if (round % 10 !== 0) await inAgents('annotate', 'pods', '--all', '--overwrite', `round=${round}`);
    await untilObeyed(round);
    await expect.poll(async () => (await callsOf('new')).length, { timeout: 60_000 }).toBeGreaterThan(5);
    const isDenied = (line: string): boolean => line !== '200';
    const old = (await callsOf('old')).filter(isDenied).filter((line) => !reported.has(line));
    const denied = { old, new: (await callsOf('new')).filter(isDenied) };
    for (const line of old) reported.add(line);
    await inAgents('delete', 'deployment/new', '--cascade=foreground');
    const first = [...old, ...denied.new][0];
    expect(denied, `${old.length} old and ${denied.new.length} new calls failed, first: ${first}`).toEqual({
      old: [],
      new: [],
    });
  }, 900_000);
});
