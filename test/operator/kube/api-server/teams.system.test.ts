// What a team learns from plain kubectl and from its chat: a real API server with the chart's roles, and real sidecars.

import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { NOTICE_KINDS, toKubectlCommand } from '../../../../core/notices/notice.ts';
import { describeLoss } from '../../../../core/notices/write-off-notices.ts';
import { Secret } from '../../../../lib/runtime/secret.ts';
import { writeOffOf } from '../../../core/budgets/write-offs.ts';
import { createFolder } from '../../../folder.ts';
import { startSlack } from '../../../lib/notices/mock-slack.ts';
import { paste, pasteAll } from '../../../lib/notices/pasted.ts';
import { call } from '../../../sidecar/control/controlled.ts';
import { pay } from '../../../sidecar/steps/approvals/world.ts';
import { loop } from '../../../sidecar/steps/runaways/loops.ts';
import { until } from '../../../sidecar/until.ts';
import { startEtcd } from '../../store/etcd.ts';
import { findPrograms, startApiServer } from './api-server.ts';
import { bound, installOperator, objectOf, requestToken } from './installed-operator.ts';
import { AGENT, budgetOf, createWorkloads, untilDenied } from './workloads.ts';

const PODS = '/api/v1/namespaces/team-a/pods';
const USERS = ['member', 'lead', 'root'] as const;
const account = (name: string) => ({ kind: 'ServiceAccount', name, namespace: 'team-a' });
const READS = { rules: [{ apiGroups: [''], resources: ['pods', 'events'], verbs: ['get', 'list'] }] };
const REPLACES = { rules: [{ apiGroups: [''], resources: ['pods'], verbs: ['create', 'delete', 'watch'] }] };

/** A `member` may only read in `team-a`, a `lead` may edit its policies and pods, and `root` those of the whole cluster. */
const OBJECTS = [
  ...[...USERS, 'default'].map((name) => objectOf('ServiceAccount', name, 'team-a')),
  objectOf('ClusterRole', 'reads', undefined, READS),
  bound('reads', 'team-a', account('member'), account('lead')),
  objectOf('ClusterRole', 'replaces', undefined, REPLACES),
  bound('replaces', 'team-a', account('lead')),
  bound('limits-view', 'team-a', account('member')),
  bound('limits-edit', undefined, account('root')),
  bound('limits-edit', 'team-a', account('lead'), { kind: 'User', name: 'maria' }),
];

async function startCluster() {
  const [server, etcd, all, own, other] = await Promise.all([
    startApiServer(),
    startEtcd(),
    startSlack(),
    startSlack(),
    startSlack(),
  ]);
  const folder = createFolder();
  onTestFinished(async () => {
    await Promise.all([server.stop(), etcd.stop()]);
    folder.remove();
  });
  const webhooks = [all.url, { namespace: 'team-a', url: own.url }, { namespace: 'team-b', url: other.url }];
  const settings = { noticeSlack: new Secret(webhooks), pageUrl: new URL('https://flyball.example.com') };
  const { operator } = await installOperator({ server, etcd, folder, objects: OBJECTS, settings });
  onTestFinished(() => operator.close());
  const config = JSON.parse(readFileSync(server.kubeconfig, 'utf8'));
  for (const name of USERS) {
    const user = { token: await requestToken(server, 'team-a', name) };
    folder.write(name, JSON.stringify({ ...config, users: [{ name: 'admin', user }] }));
  }
  const { create, addPolicy, startAgent } = createWorkloads(server, operator.address, folder);
  /** Runs a pod that requests a sidecar, and has none. */
  const runBarePod = async (name: string) => {
    const metadata = { name, labels: { 'flyball.dev/inject': 'enabled' } };
    await create(PODS, { metadata, spec: { containers: [AGENT] } });
    await server.call({
      method: 'PATCH',
      path: `${PODS}/${name}/status`,
      body: { status: { phase: 'Running' } },
      contentType: 'application/merge-patch+json',
    });
  };
  /** The environment of a user. The namespace of every context is `default`, where nobody has rights. */
  const as = (user: (typeof USERS)[number]) => ({
    PATH: findPrograms(),
    KUBECONFIG: folder.pathOf(user),
    KUBECACHEDIR: folder.pathOf('cache'),
  });
  return { slack: { all, own, other }, addPolicy, startAgent, runBarePod, as };
}

/** Returns a function that repeats a kubectl command in team-a until its output matches. */
const watchAs = (user: Parameters<typeof paste>[1]) => (line: string, pattern: RegExp) =>
  until(
    () => paste(`kubectl ${line} -n team-a`, user),
    (output) => pattern.test(output),
  );

it('a team member can tell why an agent is blocked with get, describe and events, also under a cluster policy', async () => {
  const { addPolicy, startAgent, as } = await startCluster();
  const shown = watchAs(as('member'));
  await addPolicy('team-a', 'team', { limits: [budgetOf('own', [], 'spender', 2)] });
  await addPolicy(undefined, 'company', {
    limits: [budgetOf('each-team', ['tenant'], 'brief', 2)],
    requireApproval: [{ tools: ['make_payment'] }],
    anomaly: { action: 'Alert' },
    stops: [{ agent: 'banned', reason: 'secret' }],
  });
  await expect(paste('kubectl get cfrlp', as('member'))).rejects.toThrow('forbidden');

  await untilDenied(await startAgent('spender'), 'BUDGET_EXHAUSTED');
  const brief = await startAgent('brief');
  await untilDenied(brief, 'BUDGET_EXHAUSTED');
  // This Job exits before its next report is due.
  await brief.sidecar.close();
  await untilDenied(await startAgent('banned'), 'STOPPED');
  await loop(await startAgent('spinner'), 10, { task: 'secret' });
  const leaving = new AbortController();
  const paying = pay(
    await startAgent('payer'),
    { to: `${'secret '.repeat(200)}and more` },
    { signal: leaving.signal },
  );

  await shown(
    'describe pod spender-1',
    /Warning +BudgetExhausted .*team-a\/team\/own \(2 requests in total\)/,
  );
  await shown(
    'describe pod brief-1',
    /Warning +BudgetExhausted .*company\/each-team .*a cluster administrator/,
  );
  await shown('events', /Warning +CallDenied +Pod\/banned-1 .*\(STOPPED\).*company/);
  await shown('events', /Warning +RunawayDetected +Pod\/spinner-1 +spinner made no progress/);
  await shown('events', /ApprovalRequested .*agent payer \(pod payer-1 of job\/payer\)/);
  const events = await shown('events', /Warning +ApprovalPending +Pod\/payer-1 .*approvals -n team-a/);
  expect(events).not.toContain('secret');
  const listed = await shown('flyball approvals', /\[CUT: /);
  const [, id] = /with\s+the\s+ID\s+(\S+)/.exec(listed) ?? [];
  expect(listed).not.toContain('and more');
  expect(await paste(`kubectl flyball approvals ${id} -n team-a`, as('member'))).toContain('and more');
  await shown('get frlp', /EXHAUSTED\nteam .* own +100 .* True\n/);
  const policy = await shown('describe frlp team', /too little left for its next call: own\./);
  expect(policy.match(/Type: +\w+/g)).toHaveLength(5);

  await paste('kubectl flyball budget add team/own 6 -n team-a', as('lead'));
  await shown('get frlp', /\nteam .* own +25 .* False\n/);
  leaving.abort();
  await expect(paying).rejects.toThrow();
}, 240_000);

it('a team member sees Shadow results with describe, and why a user was denied after the pod is gone', async () => {
  const { addPolicy, startAgent, as } = await startCluster();
  const shown = watchAs(as('member'));
  const trial = { ...budgetOf('trial', ['user'], 'support', 1), mode: 'Shadow' };
  await addPolicy('team-a', 'team', { limits: [budgetOf('daily', ['user'], 'support', 3), trial] });
  const support = await startAgent('support');
  await until(
    async () => (await call(support, { 'flyball-user': 'ann' })).headers.get('flyball-reason'),
    (reason) => reason === 'BUDGET_EXHAUSTED',
  );
  await support.sidecar.close();

  await shown(
    'flyball usage --user ann --since yesterday --by reason,limit',
    /BUDGET_EXHAUSTED +team-a\/team\/daily +1 /,
  );
  await shown('events', /Normal +UserLimited +Pod\/support-1 /);
  // The first read of the history may precede the calls. The next is a minute later, by the third confirmation.
  const describe = () => paste('kubectl describe frlp team -n team-a', as('member'));
  const confirmedAt = (text: string) => /Last Confirmed Time: +(\S+)/.exec(text)?.[1];
  const result = /would have denied 2 calls: 2 by limit trial/;
  let policy = await shown('describe frlp team', /would have denied/);
  for (let left = 3; left > 0 && !result.test(policy); left -= 1) {
    const last = confirmedAt(policy);
    policy = await until(describe, (text) => confirmedAt(text) !== last);
  }
  expect(policy).toMatch(result);
  expect(policy).toMatch(/have used up these budgets: daily \(1\)/);
  await shown('get frlp', /\nteam .* False\n/);
}, 240_000);

it('every kind of notice reaches the channel of its namespace, and its commands work when pasted', async () => {
  const { slack, addPolicy, startAgent, runBarePod, as } = await startCluster();
  const kinds = new Set<string>();
  /** Waits for a notice in the team's channel, and runs its commands as the team's lead. */
  const follow = async (kind: keyof typeof NOTICE_KINDS, part: string) => {
    const isWanted = (text: string) => text.endsWith(`#${kind.toLowerCase()}`) && text.includes(part);
    const texts = await until(
      () => slack.own.texts,
      (all) => all.some(isWanted),
    );
    const text = texts.find(isWanted) ?? '';
    expect(text).toContain('\nNamespace: team-a\nWeb UI: https://flyball.example.com/?namespace=team-a');
    kinds.add(kind);
    return pasteAll(text, as('lead'));
  };
  await addPolicy('team-a', 'money', {
    limits: [
      budgetOf('shared', [], 'spender', 10),
      {
        name: 'each',
        per: ['agent'],
        unit: 'USD',
        match: { agents: ['spinner'] },
        budget: { limit: 500, period: 'Total' },
      },
    ],
    requireApproval: [{ tools: ['make_payment'] }],
    anomaly: { action: 'Alert' },
  });

  const spender = await startAgent('spender');
  for (let count = 0; count < 8; count += 1) await call(spender);
  expect(await follow('FlyballBudgetWarning', 'spender (8 requests)')).toContain('was increased by 3');
  await untilDenied(spender, 'BUDGET_EXHAUSTED');
  expect(await follow('FlyballBudgetUsedUp', 'spender (13 requests)')).toContain('left 3');

  await pay(await startAgent('payer'), { to: 'secret' }, { headers: { 'x-stainless-timeout': '0.02' } });
  expect(await follow('FlyballApprovalRequested', 'payer (pod payer-1 of job/payer)')).toMatch(
    /\(pod payer-1 of job\/payer\).*no call is waiting.* approved request .* denied request/s,
  );

  const spinner = await startAgent('spinner');
  await loop(spinner, 10, { task: 'secret' });
  const writeOff = writeOffOf('spinner', { namespace: 'team-a' });
  const { wayOut } = describeLoss({ sidecar: undefined, writeOffs: [writeOff] }, toKubectlCommand);
  expect(await pasteAll(wayOut, as('lead'))).toContain('was increased by 0.01');
  kinds.add('FlyballBudgetWrittenOff');
  expect(await follow('FlyballRunaway', 'spinner made no progress')).toContain('agent spinner is stopped');
  expect(await follow('FlyballStop', 'agent spinner')).toContain('lifted the stop');
  await paste('kubectl flyball stop --runaway 0123abcd -n team-a', as('lead'));
  expect(await follow('FlyballRunawayStopped', 'runaway 0123abcd')).toContain('lifted the stop');

  await runBarePod('bare');
  expect(await follow('FlyballSidecarMissing', 'The pod bare')).toContain('pod/bare replaced');

  await paste('kubectl flyball stop --user "o\'brien jr" -A', as('root'));
  const everywhere = (await slack.all.shown("o'brien jr")).at(-1) ?? '';
  expect(await pasteAll(everywhere, as('root'))).toContain('lifted the stop');

  expect([...kinds].sort()).toEqual(Object.keys(NOTICE_KINDS).sort());
  expect(slack.other.texts).toEqual([]);
  expect(slack.own.texts.join()).not.toContain('brien');
  expect(slack.all.texts.join()).not.toContain('secret');
}, 240_000);
