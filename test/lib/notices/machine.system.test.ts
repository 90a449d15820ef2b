// Tests the notices that `flyball run` and `flyball serve` send.

import { expect, it, onTestFinished } from 'vitest';
import { Secret } from '../../../lib/runtime/secret.ts';
import { StopFile } from '../../../sidecar/steps/stops/stop-file.ts';
import { flyball, nodeCommand, runWords } from '../../cli/flyball.ts';
import { createFolder } from '../../folder.ts';
import { askChat, chatBody } from '../../sidecar/front-ends/http/chat.ts';
import { type GovernedOptions, policyOf, startGoverned } from '../../sidecar/governed.ts';
import { loop, watching } from '../../sidecar/steps/runaways/loops.ts';
import { createState } from '../../sidecar/tasks/world.ts';
import { until } from '../../sidecar/until.ts';
import { startSlack } from './mock-slack.ts';
import { startAlertmanager } from './monitoring.ts';

const ONE_CALL = policyOf(['{name: all, unit: Requests, per: [user], budget: {limit: 1, period: Total}}']);

async function start(options: GovernedOptions) {
  const governed = await startGoverned(options);
  onTestFinished(() => governed.close());
  return governed;
}

const delivered = ({ metrics }: { metrics(): Promise<string> }, count: number) =>
  until(metrics, (text) => text.includes(`{receiver="slack",outcome="delivered"} ${count}\n`));

it('budget and stop notices reach Slack and Alertmanager without leaking request content, and lifting the stop resolves its alert', async () => {
  const [slack, alertmanager] = await Promise.all([startSlack(), startAlertmanager()]);
  const userFolder = createState();
  const governed = await start({
    policies: ONE_CALL,
    parts: { userFolder: userFolder },
    settings: {
      noticeSlack: new Secret([slack.url]),
      noticeAlertmanager: new Secret([alertmanager.url]),
      noticeSource: 'laptop',
      noticeRunbook: new URL('https://wiki.example.com/flyball'),
    },
  });
  const call = {
    id: 'c',
    type: 'function',
    function: { name: 'pay', arguments: '{"to":"argument-canary"}' },
  };
  const messages = [
    { role: 'user', content: 'prompt-canary' },
    { role: 'assistant', tool_calls: [call] },
    { role: 'tool', tool_call_id: 'c', content: 'result-canary' },
  ];
  const headers = { authorization: 'Bearer key-canary', 'flyball-user': '<!channel>' };
  for (const status of [200, 429])
    expect((await askChat(governed, chatBody({ messages }), headers)).status).toBe(status);
  const stop = {
    target: { agent: 'coder' },
    by: 'ben',
    reason: '',
    atMs: Date.now(),
    untilMs: Number.POSITIVE_INFINITY,
  };
  await new StopFile(userFolder).append({ ...stop, kind: 'stop' });
  const alerts = await alertmanager.firing('FlyballBudgetUsedUp', 'FlyballStop');
  await slack.shown('Stopped by ben');
  await new StopFile(userFolder).append({ ...stop, kind: 'resume' });
  const [alert] = await alertmanager.firing('FlyballBudgetUsedUp');
  await slack.shown('The stop on agent coder has ended.');

  expect(alert?.labels).toEqual({
    alertname: 'FlyballBudgetUsedUp',
    severity: 'warning',
    source: 'laptop',
    namespace: 'default',
    policy: 'default/test',
    limit: 'all',
    user: '<!channel>',
  });
  expect(alert?.annotations).toMatchObject({
    summary: 'The budget test/all for user <!channel> is exhausted: 1 request of 1 request in total.',
    runbook_url: 'https://wiki.example.com/flyball#flyballbudgetusedup',
  });
  expect(slack.attempts.map(({ id }) => id)).toContain(alert?.annotations.notice_id);
  expect(slack.mentions).toEqual([]);
  const metrics = await governed.metrics();
  expect(metrics).toContain('flyball_budget_used_ratio{policy="default/test",limit="all"} 1\n');
  expect(JSON.stringify([alerts, slack.attempts, metrics])).not.toContain('canary');
});

it("Alertmanager accepts a notice for a budget keyed by tags and labels, and the alert shows the key's override", async () => {
  const alertmanager = await startAlertmanager();
  const per = 'per: ["tag:cost-center", "label:example.com/team"]';
  const overrides = 'overrides: [{key: {"tag:cost-center": lab}, limit: 1}]';
  const governed = await start({
    policies: policyOf([
      `{name: all, unit: Requests, ${per}, budget: {limit: 9, period: Total}, ${overrides}}`,
    ]),
    settings: { noticeAlertmanager: new Secret([alertmanager.url]) },
  });
  const headers = { authorization: 'Bearer any', 'flyball-tag-cost-center': 'lab' };
  for (const status of [200, 429])
    expect((await askChat(governed, chatBody({}), headers)).status).toBe(status);

  const [alert] = await alertmanager.firing('FlyballBudgetUsedUp');
  expect(alert?.labels).toMatchObject({ tag_cost_center: 'lab', label_example_com_team: 'unknown' });
  expect(alert?.annotations.summary).toContain('1 request of 1 request');
});

it('a runaway agent triggers one notice when it is slowed and another when it is stopped', async () => {
  const slack = await startSlack();
  const governed = await start({
    policies: watching('Quarantine'),
    parts: { userFolder: createState() },
    settings: { noticeSlack: new Secret([slack.url]) },
  });
  await loop(governed, 18, { task: 'prompt-canary' });
  await slack.shown('made no progress in 8 calls');
  await slack.shown('flyball resume --runaway');
  await governed.close();
  expect(new Set(slack.attempts.map(({ id }) => id)).size).toBe(2);
  expect(slack.texts.join()).not.toMatch(/canary|process_log/);
});

it.each([
  ['triggers no new notice after a restart', true, 1],
  ['triggers a notice in each process if usage is not persisted', false, 2],
])('an exhausted budget %s', async (_, isKept, notices) => {
  const slack = await startSlack();
  const options = {
    policies: ONE_CALL,
    parts: { userFolder: createState() },
    settings: { noticeSlack: new Secret([slack.url]), state: isKept ? createState() : 'none' },
  };
  for (const count of [1, notices - 1]) {
    const governed = await start(options);
    await askChat(governed, chatBody({}));
    await delivered(governed, count);
    await governed.close();
  }
  expect(slack.texts).toHaveLength(notices);
});

it('flyball run reads notice receivers from the environment and hides them from the child process', async () => {
  const slack = await startSlack();
  const folder = createFolder({ 'policy.yaml': ONE_CALL, done: '' });
  onTestFinished(folder.remove);
  const stop = {
    target: { agent: 'coder' },
    by: 'ben',
    reason: '',
    atMs: Date.now(),
    untilMs: Number.POSITIVE_INFINITY,
  };
  await new StopFile(folder.pathOf('flyball')).append({ ...stop, kind: 'stop' });
  const script = `import { statSync } from 'node:fs';
    console.log(JSON.stringify(process.env));
    setInterval(() => statSync(${JSON.stringify(folder.pathOf('done'))}).size > 0 && process.exit(), 20);`;
  const words = runWords(folder.pathOf('policy.yaml'), [], nodeCommand(script));
  const run = (url: string) =>
    flyball(words, { env: { XDG_STATE_HOME: folder.path, FLYBALL_NOTICE_SLACK: url } });
  const [good, bad] = [run(slack.url.href), run('hooks.example.com/canary')];
  await slack.shown('Stopped by ben').finally(() => folder.write('done', 'yes'));
  expect((await good).out).toContain('OPENAI_BASE_URL');
  expect((await bad).err).toMatch(/FLYBALL_NOTICE_SLACK.* is not a valid URL/);
  expect(JSON.stringify([await good, await bad])).not.toContain('canary');
});
