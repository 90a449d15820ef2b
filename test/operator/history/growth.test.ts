// Gradual growth in the usage history of a control plane, whose pods are all gone.

import { expect, it, onTestFinished } from 'vitest';
import { Secret } from '../../../lib/runtime/secret.ts';
import { addToJournal } from '../../../operator/history/journal.ts';
import { growingSums } from '../../lib/history/sums.ts';
import { startSlack } from '../../lib/notices/mock-slack.ts';
import { advance, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld } from '../control-world.ts';
import { createMemoryStore } from '../store/memory-store.ts';

const clock = useVirtualTime();

const POLICY = `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: no-loops, namespace: team}
spec: {anomaly: {action: Quarantine}}`;

it('replicas report growth once, and only in namespaces with runaway detection', async () => {
  const [world, slack] = [new ControlWorld(), await startSlack()];
  onTestFinished(() => world.close());
  const start = () => world.start(POLICY, { settings: { noticeSlack: new Secret([slack.url]) } });
  const sums = ['team', 'other'].flatMap((namespace) => growingSums(clock.wallMs(), { namespace }));
  const reports = sums.map((sum, at) => ({ sender: `pod-${at}`, seq: 1, sums: [sum] }));
  await addToJournal(createMemoryStore(clock, world.keys), reports, clock.wallMs());
  const replicas = [await start(), await start()];
  await advance(15_000);
  replicas.push(await start());
  await advance(15_000);
  expect(slack.texts).toEqual([expect.stringContaining('the model gpt-5 at openai from 700 to 1,204 calls')]);
  const metrics = await Promise.all(
    replicas.map(async ({ healthPort }) => (await fetch(`http://127.0.0.1:${healthPort}/metrics`)).text()),
  );
  expect(metrics.join('\n').match(/^flyball_creeps_total.*/gm)).toEqual([
    'flyball_creeps_total{policy="team/no-loops",upstream="openai",kind="LLM"} 1',
  ]);
});
