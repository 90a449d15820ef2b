// The queries of dashboard and alerts on a real Prometheus, which scrapes a sidecar, a replica and etcd.

import { setTimeout as pause } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { createClock } from '../../lib/runtime/clock.ts';
import { Secret } from '../../lib/runtime/secret.ts';
import { createEtcdStore } from '../../operator/store/etcd-store.ts';
import { createFolder } from '../folder.ts';
import { startSlack } from '../lib/notices/mock-slack.ts';
import { startPrometheus } from '../lib/notices/monitoring.ts';
import { ControlWorld } from '../operator/control-world.ts';
import { startEtcd } from '../operator/store/etcd.ts';
import { sendCall } from '../send-call.ts';
import { call, startControlled } from '../sidecar/control/controlled.ts';
import { askChat, chatBody } from '../sidecar/front-ends/http/chat.ts';
import { policyOf } from '../sidecar/governed.ts';
import { until } from '../sidecar/until.ts';
import { GROUPS } from './alert-rules.ts';
import { DASHBOARD, type Sample, toQuery } from './dashboard-panels.ts';

const POLICY = policyOf([
  '{name: money, unit: USD, budget: {limit: 1000, period: Total}}',
  '{name: slots, unit: Concurrency, max: 1, onLimit: {maxWait: 5s}}',
  '{name: once, unit: Requests, match: {models: [gpt-5]}, budget: {limit: 1, period: Total}}',
]);

/** Series that need an API server, a pod, a gateway, a hub, certificates, a full etcd or table, or a failing webhook of another kind. */
const WITHOUT_SERIES = [
  'flyball_operator_unready_policies',
  'flyball_past_sidecar{certainty="sure"}',
  'flyball_upstream_failures_total{reason="key_rejected"}',
  'flyball_upstream_failures_total',
  'flyball_table_full_total',
  'flyball_control_approval_webhooks_total{outcome="failed"}',
  'flyball_task_webhooks_total{outcome="failed"}',
  'flyball_control_use_writes_total{outcome="failed",control_plane!="hub"}',
  'flyball_control_hub_outage_seconds',
  'flyball_control_certificate_remaining_seconds{control_plane!="hub"}',
  'flyball_control_certificate_lifetime_seconds',
];

async function startScraped() {
  const [etcd, slack] = await Promise.all([startEtcd(), startSlack()]);
  const world = new ControlWorld();
  onTestFinished(() => world.close().then(() => etcd.stop()));
  const store = createEtcdStore({ address: { urls: [etcd.url] }, clock: createClock() });
  // No series counts as new, so none stays at 0 for its first minute.
  const scrapeClock = { ...createClock(), wallMs: () => Number.POSITIVE_INFINITY };
  const replica = await world.start(POLICY, {
    store,
    scrapeClock,
    settings: { noticeSlack: new Secret([slack.url]) },
  });
  const governed = await startControlled([replica.address], {
    provider: { behaviour: { thinkMs: 20 } },
    upstreams: { tools: '/tools' },
  });
  // Remove the groups' intervals, so that every rule is evaluated immediately.
  const folder = createFolder({
    rules: JSON.stringify({ groups: GROUPS.map(({ name, rules }) => ({ name, rules })) }),
  });
  onTestFinished(folder.remove);
  const target = (port: number | string, namespace: string, pod: string) => ({
    targets: [`127.0.0.1:${port}`],
    labels: { namespace, pod },
  });
  const targets = [
    target(governed.sidecar.healthPort, 'default', 'agent-0'),
    target(replica.healthPort, 'flyball', 'flyball-0'),
    target(etcd.url.port, 'flyball', 'flyball-etcd-0'),
  ];
  const ask = await startPrometheus({
    global: { scrape_interval: '1s', evaluation_interval: '500ms' },
    rule_files: [folder.pathOf('rules')],
    scrape_configs: [{ job_name: 'pods', static_configs: targets }],
  });
  const query = async (expr: string) => (await ask<{ result: Sample[] }>('query', { query: expr })).result;
  return { replica, governed, ask, query };
}

it('every dashboard and alert query returns series, and alerts fire when the control plane is unavailable', async () => {
  const { replica, governed, ask, query } = await startScraped();
  // No policy is in Shadow mode here. dashboard.system.test.ts checks that query, and the values of all.
  const targets = DASHBOARD.panels
    .flatMap(({ targets }) => targets)
    .filter(({ expr }) => !expr.includes('shadow'));
  const findEmpty = async (): Promise<string[]> => {
    await Promise.all(
      ['gpt-5-mini', 'gpt-5-mini', 'gpt-5'].map((model) => askChat(governed, chatBody({ model }))),
    );
    await (await sendCall(`${governed.url}/upstream/tools/search`, '{}')).text();
    const empty: string[] = [];
    for (const { expr, legendFormat } of targets) {
      const samples = await query(toQuery(expr, 'default', 300));
      const labels = [...legendFormat.matchAll(/{{(\w+)}}/g)].map(([, label = '']) => label);
      // These are nonzero only after a failure or a one-off event.
      const least = /silence|notices/.test(expr) ? 0 : Number.MIN_VALUE;
      if (
        !samples.some(
          ({ metric, value }) => Number(value[1]) >= least && labels.every((label) => label in metric),
        )
      )
        empty.push(expr);
    }
    if (empty.length > 0) await pause(250);
    return empty;
  };
  await until(findEmpty, (empty) => empty.length === 0);
  const [, metric = '', label = ''] =
    /label_values\((\w+), (\w+)\)/.exec(DASHBOARD.templating.list[1]?.query ?? '') ?? [];
  expect(await ask(`label/${label}/values`, { 'match[]': metric })).toEqual(['default']);

  const findAlerts = async (): Promise<string> => {
    await call(governed);
    await pause(250);
    const alerts = await query('ALERTS');
    return String(alerts.map(({ metric }) => metric.alertname?.replace('Flyball', '')).sort());
  };
  await until(findAlerts, (names) => names.includes('BudgetNearlySpent') && !names.includes('Without'));
  await replica.close();
  await until(findAlerts, (names) =>
    /AgentsDenied.*ShardsWithoutOwner.*SidecarsWithoutOwner.*WithoutPublisher/.test(names),
  );
  const exprs = GROUPS.flatMap(({ rules }) => rules.map(({ expr }) => expr)).join(' ');
  const findMissing = async (): Promise<string[]> => {
    const missing: string[] = [];
    for (const selector of new Set(exprs.match(/\b(\w+:)?(flyball|etcd)_[\w:]+({.*?})?/g)))
      if ((await query(`count_over_time(${selector}[10m])`)).length === 0) missing.push(selector);
    return missing;
  };
  await until(findMissing, (missing) => missing.every((selector) => WITHOUT_SERIES.includes(selector)));
  const { groups } = await ask<{ groups: { rules: { name: string; health: string }[] }[] }>('rules');
  expect(groups.flatMap(({ rules }) => rules).filter(({ health }) => health !== 'ok')).toEqual([]);
});
