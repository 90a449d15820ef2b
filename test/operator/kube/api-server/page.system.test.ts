// The web UI of an operator on a real API server, with the roles of the chart: who sees what, and who may act.

import { chmodSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { mapOf } from '../../../../core/common/plain-value.ts';
import { findFreePorts } from '../../../../examples/processes/free-port.ts';
import { startOperator } from '../../../../operator/kube/start-operator.ts';
import { render } from '../../../chart/chart.ts';
import { type Running, startFlyball } from '../../../cli/flyball.ts';
import { createKubectl } from '../../../cli/kubectl.ts';
import { createFolder, type Folder } from '../../../folder.ts';
import { until } from '../../../sidecar/until.ts';
import { SILENT } from '../../../silent-log.ts';
import { testClock } from '../../../time/test-clock.ts';
import { injectionSettings } from '../../inject/settings.ts';
import { type Etcd, startEtcd } from '../../store/etcd.ts';
import { type ApiServer, findPrograms, startApiServer, untilCrdsEstablished } from './api-server.ts';
import { type IdentityProvider, startIdentityProvider } from './identity-provider.ts';
import { webhooksAt } from './webhooks.ts';

const PLUGIN = fileURLToPath(new URL('../../../../bin/kubectl-flyball', import.meta.url));
const HOST = '127.0.0.1';
const PUBLIC = 'https://flyball.example.com/';
const RBAC = 'rbac.authorization.k8s.io';
const OF_CHART = /^(?:CustomResourceDefinition|ServiceAccount|(?:Cluster)?Role(?:Binding)?)$/;

const inNamespace = (namespace: string, kind: string, name: string, fields = {}): object => ({
  apiVersion: kind === 'RoleBinding' ? `${RBAC}/v1` : 'v1',
  kind,
  metadata: { name, namespace },
  ...fields,
});

/** A role binding in team-a. */
const bound = (role: string, ...subjects: readonly object[]): object =>
  inNamespace('team-a', 'RoleBinding', role, {
    subjects,
    roleRef: { apiGroup: RBAC, kind: 'ClusterRole', name: role },
  });

const account = (name: string) => ({ kind: 'ServiceAccount', name, namespace: 'team-a' });

const TEAMS = [
  ...['viewer', 'lead', 'default'].map((name) => inNamespace('team-a', 'ServiceAccount', name)),
  bound('limits-view', account('viewer'), { kind: 'Group', name: 'team-a' }),
  bound('limits-edit', account('lead')),
  inNamespace('team-a', 'Pod', 'agent', {
    spec: { serviceAccountName: 'lead', containers: [{ name: 'agent', image: 'agent' }] },
  }),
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

  async function tokenOf(name: string, spec = {}, namespace = 'team-a'): Promise<string> {
    const path = `/api/v1/namespaces/${namespace}/serviceaccounts/${name}/token`;
    return String(mapOf((await server.call({ method: 'POST', path, body: { spec } })).body.status).token);
  }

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
    const [webhook = 0, health = 0, port = 0] = await findFreePorts(3);
    const items = [
      ...['governance', 'team-a', 'team-b'].map((name) => inNamespace('', 'Namespace', name)),
      ...render('etcd.endpoints[0]=https://etcd.example')
        .filter(({ kind }) => OF_CHART.test(kind))
        .map((each) => ({ ...each, metadata: { ...each.metadata, namespace: 'governance' } })),
      ...TEAMS,
      { ...webhooksAt({ host: HOST, port: webhook }), metadata: { name: 'limits' } },
    ];
    folder = createFolder({ 'all.json': JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });
    server.kubectl('create', '-f', folder.pathOf('all.json'));
    await untilCrdsEstablished(server);
    // Role bindings take a moment to apply, and do so in creation order.
    const resourceAttributes = { group: 'flyball.dev', resource: 'ratelimitpolicies', verb: 'update' };
    const user = 'system:serviceaccount:team-a:lead';
    const spec = { user, resourceAttributes: { ...resourceAttributes, namespace: 'team-a' } };
    const path = '/apis/authorization.k8s.io/v1/subjectaccessreviews';
    await until(
      () => server.call({ method: 'POST', path, body: { spec } }),
      ({ body }) => mapOf(body.status).allowed === true,
    );
    folder.write('token', await tokenOf('limits', {}, 'governance'));
    const at = (port: number) => ({ host: HOST, port });
    operator = await startOperator({
      clock: testClock(),
      settings: {
        name: 'operator-1',
        namespace: 'governance',
        service: 'limits',
        ownEtcd: undefined,
        injectWithoutEtcd: true,
        fences: new Map(),
        listen: at(0),
        advertise: at(0),
        health: at(health),
        webhook: at(webhook),
        kubeApi: new URL(server.url),
        kubeCa: server.caFile,
        kubeToken: folder.pathOf('token'),
        page: at(port),
        pageUrl: new URL(PUBLIC),
      },
      injection: injectionSettings(),
      etcd: { urls: [etcd.url] },
      log: SILENT,
    });
    page = `http://${HOST}:${port}`;
    forwarding = createKubectl(health);
    writeKubectl(port);
    await until(async () => (await fetch(`http://${HOST}:${health}/readyz`)).text(), isReady);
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

function isReady(checks: string): boolean {
  return !checks.includes('"ok":false');
}
