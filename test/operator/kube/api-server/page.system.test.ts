// The web UI of an operator on a real API server, with the roles of the chart: who sees what, and who may act.

import { chmodSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { mapOf } from '../../../../core/common/plain-value.ts';
import { findFreePort } from '../../../../examples/processes/free-port.ts';
import type { startOperator } from '../../../../operator/kube/start-operator.ts';
import { type Running, startFlyball } from '../../../cli/flyball.ts';
import { createKubectl } from '../../../cli/kubectl.ts';
import { createFolder, type Folder } from '../../../folder.ts';
import { call } from '../../../sidecar/control/controlled.ts';
import { until } from '../../../sidecar/until.ts';
import { openTab, PHONE, startChromium } from '../../../web/browser/chromium.ts';
import { flawsOf, shows } from '../../../web/browser/screen.ts';
import { type Etcd, startEtcd } from '../../store/etcd.ts';
import { type ApiServer, findPrograms, startApiServer } from './api-server.ts';
import { type IdentityProvider, startIdentityProvider } from './identity-provider.ts';
import { bound, installOperator, objectOf, requestToken } from './installed-operator.ts';
import { AGENT, budgetOf, createWorkloads, untilDenied } from './workloads.ts';

const PLUGIN = fileURLToPath(new URL('../../../../bin/kubectl-flyball', import.meta.url));
const HOST = '127.0.0.1';
const PUBLIC = 'https://flyball.example.com/';

const account = (name: string) => ({ kind: 'ServiceAccount', name, namespace: 'team-a' });

const TEAMS = [
  ...['viewer', 'lead', 'default'].map((name) => objectOf('ServiceAccount', name, 'team-a')),
  objectOf('ServiceAccount', 'default', 'team-b'),
  objectOf('Pod', 'agent', 'team-a', { spec: { serviceAccountName: 'lead', containers: [AGENT] } }),
  bound('limits-view', 'team-a', account('viewer'), { kind: 'Group', name: 'team-a' }),
  bound('limits-edit', 'team-a', account('lead'), { kind: 'User', name: 'maria' }),
];

type Headers = Readonly<Record<string, string>>;

describe('the cluster web UI', () => {
  let provider: IdentityProvider;
  let server: ApiServer;
  let etcd: Etcd;
  let folder: Folder;
  let forwarding: Folder;
  let operator: Awaited<ReturnType<typeof startOperator>>;
  let page: string;

  const tokenOf = (name: string, spec = {}) => requestToken(server, 'team-a', name, spec);
  const bearer = (token: string): Headers => ({ authorization: `Bearer ${token}` });

  async function ask(path: string, headers: Headers, body?: object) {
    const sent = body && { method: 'POST', body: JSON.stringify(body) };
    const answer = await fetch(`${page}/v1/page/${path}`, {
      headers: { ...headers, ...(body && { 'content-type': 'application/json' }) },
      ...sent,
    });
    const [cookie = ''] = answer.headers.get('set-cookie')?.split(';') ?? [];
    return { status: answer.status, text: await answer.text(), cookie };
  }

  const stop = (headers: Headers, namespace: string, agent: string) =>
    ask('stops', headers, { on: { namespace, agent }, until: null, reason: 'it loops' });

  /** The real kubectl identifies the user. The fake one finds the operator and forwards to it. */
  function writeKubectl(pagePort: number): void {
    const real = `${join(findPrograms(), 'kubectl')} --kubeconfig ${server.kubeconfig} --cache-dir /dev/null`;
    const script = `#!/bin/sh
case "$*" in
  *whoami*) exec ${real} \${TOKEN:+--token "$TOKEN"} "$@" ;;
  *port-forward*:15598) echo "Forwarding from 127.0.0.1:${pagePort} -> 15598"; exec sleep 600 ;;
  *) exec ${forwarding.pathOf('kubectl')} "$@" ;;
esac`;
    folder.write('kubectl', script);
    chmodSync(folder.pathOf('kubectl'), 0o755);
  }

  const plugin = (words: string, token = ''): Running =>
    startFlyball(['page', ...words.split(' ')], {
      file: PLUGIN,
      env: { PATH: `${folder.path}:${process.env.PATH}`, TOKEN: token },
    });

  beforeAll(async () => {
    provider = await startIdentityProvider();
    [server, etcd] = await Promise.all([startApiServer(provider.flags), startEtcd()]);
    const port = await findFreePort();
    folder = createFolder();
    const settings = { page: { host: HOST, port }, pageUrl: new URL(PUBLIC) };
    const installed = await installOperator({ server, etcd, folder, objects: TEAMS, settings });
    operator = installed.operator;
    page = `http://${HOST}:${port}`;
    forwarding = createKubectl(installed.healthPort);
    writeKubectl(port);
    for (const team of ['team-a', 'team-b'])
      expect(await stop(bearer(server.token), team, `agent-of-${team}`)).toMatchObject({ status: 200 });
  });
  afterAll(async () => {
    await operator?.close();
    await Promise.all([server?.stop(), etcd?.stop()]);
    provider?.stop();
    folder?.remove();
    forwarding?.remove();
  });

  const VIEWS = ['overview', 'rows?by=agent', 'rows?by=namespace', 'limits', 'activity'];

  const everything = async (headers: Headers): Promise<string> =>
    (await Promise.all(VIEWS.map((view) => ask(view, headers)))).map(({ text }) => text).join('\n');

  async function expectTeamAlone(headers: Headers): Promise<void> {
    const seen = await until(
      () => everything(headers),
      (text) => text.includes('agent-of-team-a'),
    );
    expect(seen).not.toContain('team-b');
    for (const path of ['overview', 'activity', 'agents/agent-of-team-b'])
      expect([403, 404]).toContain((await ask(`${path}?namespace=team-b`, headers)).status);
  }

  it('returns 401 for a missing or invalid token, and for user name headers alone', async () => {
    const named = { 'x-forwarded-user': 'admin', 'x-forwarded-groups': 'system:masters' };
    for (const headers of [{}, bearer('wrong'), named]) {
      for (const view of VIEWS) expect(await ask(view, headers)).toMatchObject({ status: 401 });
      expect(await stop(headers, 'team-a', 'other')).toMatchObject({ status: 401 });
    }
  });

  it('shows everything to an administrator', async () => {
    const seen = await until(
      () => everything(bearer(server.token)),
      (text) => text.includes('agent-of-team-b'),
    );
    expect(seen).toContain('agent-of-team-a');
  });

  it('limits a namespace viewer to read-only access to that namespace', async () => {
    const { cookie } = await ask('session', {}, { token: await tokenOf('viewer') });
    await expectTeamAlone({ cookie });
    expect(await stop({ cookie }, 'team-a', 'other')).toMatchObject({ status: 403 });
  });

  it('lets a namespace admin act only in that namespace', async () => {
    const lead = bearer(await tokenOf('lead'));
    expect(await stop(lead, 'team-b', 'other')).toMatchObject({ status: 403 });
    // An authenticating proxy also adds the token to cross-site requests.
    expect(await stop({ ...lead, origin: 'https://other.example' }, 'team-a', 'other')).toMatchObject({
      status: 403,
    });
    expect(await stop(lead, 'team-a', 'other')).toMatchObject({ status: 200 });
  });

  it('denies accounts without a role, sidecars, and pods whose account has a role', async () => {
    expect(await ask('overview', bearer(await tokenOf('default')))).toMatchObject({ status: 403 });
    const ofPod = { boundObjectRef: { apiVersion: 'v1', kind: 'Pod', name: 'agent' } };
    for (const spec of [ofPod, { audiences: ['flyball.dev/control-plane'] }]) {
      const token = await tokenOf('lead', spec);
      expect(token).toMatch(/^eyJ/);
      expect(await ask('overview', bearer(token))).toMatchObject({ status: 401 });
    }
  });

  it('trusts the ID token forwarded by a proxy, but no other headers', async () => {
    const token = provider.tokenOf('maria@example.com', { groups: ['team-a'] });
    // The API server fetches the keys when it has started.
    const path = '/apis/authentication.k8s.io/v1/tokenreviews';
    await until(
      () => server.call({ method: 'POST', path, body: { spec: { token } } }),
      ({ body }) => mapOf(body.status).authenticated === true,
    );
    const headers = { ...bearer(token), 'x-forwarded-user': 'admin', 'x-forwarded-groups': 'system:masters' };
    expect(JSON.parse((await ask('session', headers)).text)).toMatchObject({ name: 'maria@example.com' });
    await expectTeamAlone(headers);
    for (const claims of [{ exp: 1 }, { aud: 'other' }]) {
      const wrong = provider.tokenOf('maria@example.com', { groups: ['team-a'], ...claims });
      expect(await ask('overview', bearer(wrong))).toMatchObject({ status: 401 });
    }
  });

  it('in a browser, each user sees and changes only their own namespaces', async () => {
    const { addPolicy, startAgent } = createWorkloads(server, operator.address, folder);
    const browser = await startChromium();
    onTestFinished(() => browser.close());
    const startCoder = async (team: string) => {
      await addPolicy(team, 'money', { limits: [budgetOf('calls', ['agent'], 'coder', 2)] });
      const coder = await startAgent('coder', team);
      await untilDenied(coder, 'BUDGET_EXHAUSTED');
      return coder;
    };
    const [own, other] = [await startCoder('team-a'), await startCoder('team-b')];
    const { page: tab, errors } = await openTab(browser, {});
    const press = (name: string | RegExp) => tab.getByRole('button', { name }).click();
    const signIn = (token: string) =>
      tab
        .getByLabel('Token or link')
        .fill(token)
        .then(() => tab.keyboard.press('Enter'));
    const follow = (name: string) => tab.getByRole('link', { name, exact: true }).click();

    await tab.goto(page);
    await signIn(server.token);
    await shows(tab.locator('.spend'), /coder in team-a Denied .*coder in team-b Denied/);
    await tab.getByLabel('Namespace').selectOption('team-b');
    await press('Resume agent-of-team-b');
    await press('Undo');
    await shows(tab.getByRole('status'), 'Stopped agent-of-team-b');

    // The sign-in expires, and the next user finds the tab at a namespace that they may not read.
    await tab.context().clearCookies();
    await signIn(await tokenOf('viewer'));
    await shows(tab.locator('h1'), 'You do not have permission to read this namespace');
    expect(await tab.locator('header').innerText()).toMatch(/team-a:viewer\s+Sign out/);
    await tab.getByLabel('Namespace').selectOption('');
    for (const [view, text] of [
      ['Limits', 'team-a/money/calls'],
      ['Activity', 'stopped agent-of-team-a'],
      ['Overview', /coder Denied .*Spend by model/],
    ] as const) {
      await follow(view);
      await shows(tab.locator('main'), text);
      expect(await tab.locator('body').innerText()).not.toMatch(/team-b|Allow more|Resume|Undo/);
    }
    await tab.setViewportSize(PHONE);
    expect(await flawsOf(tab)).toEqual([]);

    await press('Sign in to act');
    await signIn(await tokenOf('lead'));
    await press('Allow more… for coder');
    await tab.keyboard.type('3\n');
    await shows(tab.getByRole('status'), 'Allowed 3 requests more for coder');
    await until(
      () => call(own),
      ({ status }) => status === 200,
    );
    expect((await call(other)).status).toBe(429);
    await tab.goto(`${page}/?agent=coder&agentNamespace=team-b`);
    await shows(tab.getByRole('dialog'), /^coder You do not have permission[^.]*\.$/);
    expect(errors).toEqual([]);
  });

  describe('with a link from kubectl flyball page', () => {
    const linkOf = async (words: string): Promise<string> => {
      const { out, err } = await plugin(words).finished;
      expect(out, err).toMatch(/^https:\/\/flyball\.example\.com\/#link=[\w-]+\n$/);
      return out.trim().slice(`${PUBLIC}#link=`.length);
    };
    const open = (token: string) => ask('session', {}, { token });

    it("gives read-only access to the link's namespaces unless it is altered or revoked", async () => {
      const token = await linkOf('-n team-a');
      const { cookie } = await open(token);
      await expectTeamAlone({ cookie });
      expect(await stop({ cookie }, 'team-a', 'third')).toMatchObject({ status: 403 });
      const altered = token.slice(0, 60) + (token[60] === 'A' ? 'B' : 'A') + token.slice(61);
      expect(await open(altered)).toMatchObject({ status: 401, cookie: '' });
      expect(await plugin('--revoke-all').finished).toMatchObject({ code: 0 });
      expect(await ask('overview', { cookie })).toMatchObject({ status: 401 });
    });

    it('expires', async () => {
      const token = await linkOf('-A --for 1s');
      const { text } = await until(
        () => open(token),
        ({ status }) => status === 401,
      );
      expect(text).toContain('has expired');
    });

    it("grants no more permissions than the link's creator has", async () => {
      const { code, out, err } = await plugin('-n team-a --act', await tokenOf('viewer')).finished;
      expect([code, out]).toEqual([125, '']);
      expect(err).toContain('system:serviceaccount:team-a:viewer may not update ratelimitpolicies');
    });

    it("attributes actions to the link's holder and creator, through a forwarded port", async () => {
      const running = plugin('-A --act --to bob --forward');
      const [address, token = ''] = (await running.printed('\n')).trim().split('#link=');
      running.process.kill('SIGINT');
      expect([address, (await running.finished).code]).toEqual([`${page}/`, 0]);
      const { cookie } = await open(token);
      expect(await stop({ cookie }, 'team-b', 'fourth')).toMatchObject({ status: 200 });
      await until(
        () => ask('activity', { cookie }),
        ({ text }) => /bob \(link \w+ of admin\)/.test(text),
      );
    });
  });
});
