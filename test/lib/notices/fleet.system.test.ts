// A control plane sends one notice per event, however many sidecars and replicas see it.

import { expect, it, onTestFinished } from 'vitest';
import { Secret } from '../../../lib/runtime/secret.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { call, readiness, startControlled } from '../../sidecar/control/controlled.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { loop, watching } from '../../sidecar/steps/runaways/loops.ts';
import { until } from '../../sidecar/until.ts';
import { startSlack } from './mock-slack.ts';
import { startAlertmanager } from './monitoring.ts';

const BUDGET = policyOf(['{name: all, unit: Requests, warnAt: [50], budget: {limit: 100, period: Total}}']);

async function startFleet(policies: string, count: number) {
  const [slack, alertmanager] = await Promise.all([startSlack(), startAlertmanager()]);
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const settings = {
    noticeSlack: new Secret([slack.url]),
    noticeAlertmanager: new Secret([alertmanager.url]),
  };
  const startReplica = () => world.start(policies, { settings });
  const replicas = [await startReplica(), await startReplica()] as const;
  await until(
    () => replicas.map(({ state }) => [...state.shards.values()].filter((each) => each === 'serving').length),
    (counts) => counts.every((each) => each > 16) && counts.reduce((a, b) => a + b) === 64,
  );
  const sidecars = await Promise.all(
    Array.from({ length: count }, async (_, at) => {
      const sidecar = await startControlled([replicas[at % 2]?.address ?? ''], {
        workload: { pod: `pod-${at}` },
      });
      await until(
        () => readiness(sidecar),
        ({ status }) => status === 200,
      );
      return sidecar;
    }),
  );
  // Without a replica, each sidecar tries for seconds to deliver its last report, so they must not stop one by one.
  onTestFinished(async () => void (await Promise.all(sidecars.map(({ sidecar }) => sidecar.close()))));
  return { slack, alertmanager, replicas, sidecars, startReplica };
}

it('each notice is sent once across 50 sidecars and 2 replicas, even after a replica takes over', async () => {
  const { slack, alertmanager, replicas, sidecars, startReplica } = await startFleet(BUDGET, 50);
  // The owner shares this process. On a busy machine, 50 calls at once would time out in its queue, as would their retries.
  const callAll = async (reason: string | null) => {
    for (const sidecar of sidecars)
      await until(
        async () => (await call(sidecar)).headers.get('flyball-reason'),
        (got) => got === reason,
      );
  };
  const act = async (port: number, kind: string) => {
    const act = JSON.stringify({
      act: kind,
      at: new Date().toISOString(),
      by: 'ben',
      target: { agent: 'coder' },
    });
    await fetch(`http://127.0.0.1:${port}/v1/stop?${new URLSearchParams({ act })}`, { method: 'POST' });
  };
  await callAll(null);
  await slack.shown('has reached 50 %');
  await callAll('BUDGET_EXHAUSTED');
  await slack.shown('is exhausted:');
  await act(replicas[0].healthPort, 'stop');
  await slack.shown('Stopped by ben');
  await alertmanager.firing('FlyballBudgetUsedUp', 'FlyballStop');

  const heir = await startReplica();
  for (const replica of replicas) await replica.close();
  const scrape = async () => (await fetch(`http://127.0.0.1:${heir.healthPort}/metrics`)).text();
  await until(scrape, (text) =>
    text.includes('flyball_budget_used_ratio{policy="default/test",limit="all"} 1'),
  );
  await until(scrape, (text) => /receiver="alertmanager",outcome="delivered"} [1-9]/.test(text));
  await act(heir.healthPort, 'resume');
  await slack.shown('has ended');
  await alertmanager.firing('FlyballBudgetUsedUp');
  await heir.close();
  expect(slack.texts.map((text) => /reached|exhausted:|Stopped|has ended/.exec(text)?.[0])).toEqual([
    ...['reached', 'exhausted:', 'Stopped', 'has ended'],
  ]);
});

it('runaways of the same agent produce one alert even if two replicas report them', async () => {
  const { slack, alertmanager, sidecars, replicas } = await startFleet(watching('Alert'), 4);
  const hours = new Set([new Date().getUTCHours()]);
  await Promise.all(sidecars.map((sidecar, at) => loop(sidecar, 10, { task: `prompt-canary ${at}` })));
  await slack.shown('agent made no progress');
  const alerts = await alertmanager.firing('FlyballRunaway');
  for (const replica of replicas) await replica.close();
  expect(alerts[0]?.labels).toMatchObject({ namespace: 'default', agent: 'agent', rule: 'nothing_new' });
  expect(slack.texts.length).toBeLessThanOrEqual(hours.add(new Date().getUTCHours()).size);
  expect(JSON.stringify([alerts, slack.attempts])).not.toContain('canary');
});
