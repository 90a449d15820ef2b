// `kubectl flyball` for users who may not forward a port: a real API server, with the roles and the webhook of the chart.

import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Agent } from 'undici';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { listOf, mapOf } from '../../../../core/common/plain-value.ts';
import { ROUTES } from '../../../../lib/admin/admin.ts';
import { ApprovalKeeper } from '../../../../lib/admin/approval-keeper.ts';
import { createClock } from '../../../../lib/runtime/clock.ts';
import { EtcdApprovalStore } from '../../../../operator/approvals/etcd-approval-store.ts';
import { AdminRequests } from '../../../../operator/kube/admin/admin-requests.ts';
import type { startOperator } from '../../../../operator/kube/start-operator.ts';
import { WRITE_OFFS_PREFIX } from '../../../../operator/shards/shard-store.ts';
import { createEtcdStore } from '../../../../operator/store/etcd-store.ts';
import { toWriteParts } from '../../../../operator/store/write-parts.ts';
import { type Authority, createAuthority } from '../../../certificate.ts';
import { type Finished, startFlyball } from '../../../cli/flyball.ts';
import { createKubectl } from '../../../cli/kubectl.ts';
import { writeOffOf } from '../../../core/budgets/write-offs.ts';
import { actionOf } from '../../../core/stops/actions.ts';
import { createFolder, type Folder } from '../../../folder.ts';
import { until } from '../../../sidecar/until.ts';
import { SILENT } from '../../../silent-log.ts';
import { type Etcd, startEtcd } from '../../store/etcd.ts';
import { type ApiServer, findPrograms, startApiServer } from './api-server.ts';
import { bound, installOperator, objectOf, REQUESTS, requestOf, requestToken } from './installed-operator.ts';
import { openClient } from './operator-client.ts';

const PLUGIN = fileURLToPath(new URL('../../../../bin/kubectl-flyball', import.meta.url));

const VALIDATING = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations';

const account = (name: string) => ({ kind: 'ServiceAccount', name, namespace: 'team-a' });

/** `root` has cluster-wide rights on policies, and none on pods. */
const USERS = [
  ...['viewer', 'lead', 'root', 'nobody'].map((name) => objectOf('ServiceAccount', name, 'team-a')),
  objectOf('Pod', 'agent', 'team-a', {
    spec: { serviceAccountName: 'lead', containers: [{ name: 'agent', image: 'agent' }] },
  }),
  bound('limits-edit', undefined, account('root')),
  bound('limits-view', 'team-a', account('viewer')),
  bound('limits-edit', 'team-a', account('lead'), { kind: 'User', name: 'maria' }),
];

let authority: Authority;
let server: ApiServer;
let etcd: Etcd;
let folder: Folder;
let forwarding: Folder;
let operator: Awaited<ReturnType<typeof startOperator>>;
let webhookUrl: string;

const tokenOf = (name: string, spec = {}) => requestToken(server, 'team-a', name, spec);

/** Writes a kubeconfig for each user. */
async function signIn(): Promise<void> {
  const { certFile, keyFile } = await authority.issue('maria');
  const apiVersion = 'client.authentication.k8s.io/v1';
  const credential = { apiVersion, kind: 'ExecCredential', status: { token: await tokenOf('lead') } };
  const users = {
    certificate: { 'client-certificate': certFile, 'client-key': keyFile },
    exec: {
      exec: { apiVersion, command: 'echo', args: [JSON.stringify(credential)], interactiveMode: 'Never' },
    },
    token: { token: await tokenOf('lead') },
    pod: {
      token: await tokenOf('lead', { boundObjectRef: { apiVersion: 'v1', kind: 'Pod', name: 'agent' } }),
    },
    viewer: { token: await tokenOf('viewer') },
    root: { token: await tokenOf('root') },
    nobody: { token: await tokenOf('nobody') },
  };
  const config = JSON.parse(readFileSync(server.kubeconfig, 'utf8'));
  config.contexts[0].context.namespace = 'team-a';
  for (const [name, user] of Object.entries(users))
    folder.write(name, JSON.stringify({ ...config, users: [{ name: 'admin', user }] }));
}

/** Runs the plugin with the kubeconfig of this user, or through a forwarded port. */
function plugin(user: string, words: string): Promise<Finished> {
  const PATH = `${user === 'forwarding' ? forwarding.path : findPrograms()}:${process.env.PATH}`;
  const env = { PATH, KUBECONFIG: folder.pathOf(user), KUBECACHEDIR: folder.pathOf('cache') };
  return startFlyball(words.split(' '), { file: PLUGIN, env }).finished;
}

/** The output of a command that must succeed. */
async function outputOf(user: string, words: string): Promise<string> {
  const { code, out, err } = await plugin(user, words);
  expect(code, err).toBe(0);
  return out + err;
}

async function expectRefusal(user: string, words: string, message: string): Promise<void> {
  expect(await plugin(user, words)).toEqual({ code: 125, out: '', err: expect.stringContaining(message) });
}

/** Resolves to a namespace's events, as `REASON: MESSAGE`, once they contain this text. */
function untilEvent(namespace: string, text: string): Promise<string> {
  const read = async (): Promise<string> => {
    const { body } = await server.call({ method: 'GET', path: `/api/v1/namespaces/${namespace}/events` });
    return listOf(body.items)
      .map(mapOf)
      .map(({ reason, message }) => `${reason}: ${message}`)
      .join('\n');
  };
  return until(read, (events) => events.includes(text));
}

beforeAll(async () => {
  authority = await createAuthority();
  [server, etcd] = await Promise.all([startApiServer(['--client-ca-file', authority.certFile]), startEtcd()]);
  folder = createFolder();
  const installed = await installOperator({ server, etcd, folder, objects: USERS });
  ({ operator, webhookUrl } = installed);
  forwarding = createKubectl(installed.healthPort);
  await signIn();
  await outputOf('forwarding', 'stop --agent agent-of-b -n team-b');
}, 240_000);
afterAll(async () => {
  await operator?.close();
  await Promise.all([server?.stop(), etcd?.stop()]);
  for (const each of [authority, folder, forwarding]) each?.remove();
});

describe('a namespace admin', () => {
  it("gets top for the context's namespace, and a hint with -A", async () => {
    const { err } = await plugin('token', 'top --once');
    expect(err).toMatch(/^showing only namespace team-a, because .* requires permission to list deployments/);
    await expectRefusal('token', 'top -A --once', 'select your namespace with -n NAMESPACE');
  });

  it.each([
    ['token', 'system:serviceaccount:team-a:lead'],
    ['exec', 'system:serviceaccount:team-a:lead'],
    ['certificate', 'maria'],
  ])(
    'can stop and resume an agent after signing in by %s, and both actions emit events',
    async (user, name) => {
      await outputOf(user, `stop --agent ${user} --user ann --reason loops`);
      expect(await outputOf(user, `resume --agent ${user} --user ann`)).toContain('lifted the stop on');
      const target = `namespace team-a, agent ${user}, user (hidden)`;
      await untilEvent('team-a', `Stopped: ${name} stopped ${target}: loops`);
      await untilEvent('team-a', `Resumed: ${name} resumed ${target}`);
    },
  );

  it('can stop and resume a key in their namespace, and the events do not reveal claim values', async () => {
    await outputOf('certificate', 'stop --key label:team=research');
    await outputOf('certificate', 'stop --key claim:email=ann@example.com');
    for (const key of ['label:team=research', 'claim:email=ann@example.com'])
      expect(await outputOf('certificate', `resume --key ${key}`)).toContain('lifted the stop on');
    await untilEvent('team-a', 'Resumed: maria resumed namespace team-a, key label:team=research');
    await untilEvent('team-a', 'Resumed: maria resumed namespace team-a, key (hidden)');
  });

  it('can neither see nor change another namespace', async () => {
    const refusal = 'maria may not list ratelimitpolicies in the namespace "team-b"';
    for (const words of ['stops', 'usage', 'agents', 'resume --agent agent-of-b'])
      await expectRefusal('certificate', `${words} -n team-b`, refusal);
    await expectRefusal('certificate', 'stop --everything', 'may not make changes across all namespaces');
    expect(await outputOf('certificate', 'stops -A --history')).not.toContain('team-b');
    expect(await outputOf('certificate', 'usage --csv')).toMatch(/^agent,calls/);
  });

  it.each(['root', 'forwarding'])(
    "cannot lift or shorten a stop issued by %s, although the stop's author can",
    async (user) => {
      const target = `--agent of-${user} -n team-a`;
      await outputOf(user, `stop ${target}`);
      await expectRefusal('certificate', `resume ${target}`, 'requires cluster-wide permissions');
      await expectRefusal('certificate', `stop ${target} --for 1s`, 'requires cluster-wide permissions');
      expect(await outputOf(user, `resume ${target}`)).toContain('lifted the stop on');
    },
  );

  it("can approve or deny the namespace's approval requests unless they are already decided", async () => {
    const clock = createClock();
    const store = createEtcdStore({ address: { urls: [etcd.url] }, clock });
    const keeper = new ApprovalKeeper({
      store: new EtcdApprovalStore(store),
      clock,
      budgets: { act: () => ({ outcome: 'unknown' }) },
      onVerdict: () => undefined,
    });
    const ask = async (namespace: string, digest: string): Promise<string> => {
      const question = {
        namespace,
        digest,
        agent: 'coder',
        user: '',
        policy: '/p',
        what: 'pay',
        shown: 'secret',
      };
      return (await keeper.consult(question, 'claim')).id;
    };
    const [own, denied, other] = [
      await ask('team-a', '1'),
      await ask('team-a', '2'),
      await ask('team-b', '3'),
    ];
    await store.close();
    for (const [user, words] of [
      ['certificate', 'approvals'],
      ['forwarding', 'approvals -n team-a'],
    ] as const)
      expect((await outputOf(user, words)).match(/^\w{10}\b/gm)).toEqual([own, denied]);
    expect(await plugin('certificate', `approve ${other}`)).toMatchObject({ code: 1 });
    await outputOf('forwarding', `deny ${denied}`);
    await expectRefusal('certificate', `approve ${denied}`, 'ann has already given a verdict');
    await outputOf('certificate', `approve ${own} -n team-a`);
    await untilEvent('team-a', `ApprovalDenied: ann denied request ${denied}`);
    const events = await untilEvent(
      'team-a',
      `ApprovalGranted: maria approved request ${own} from agent coder`,
    );
    expect(events).not.toMatch(/secret|team-b/);
  });

  it('can top up a budget in their namespace, which emits an event', async () => {
    const limits = [{ name: 'all', unit: 'USD', per: [], budget: { limit: 5, period: 'Total' } }];
    const body = { apiVersion: 'flyball.dev/v1alpha1', kind: 'RateLimitPolicy', metadata: { name: 'team' } };
    const path = '/apis/flyball.dev/v1alpha1/namespaces/team-a/ratelimitpolicies';
    await server.call({ method: 'POST', path, body: { ...body, spec: { limits } } });
    await until(
      () => plugin('certificate', 'budget add all 2.50 --id once'),
      ({ code }) => code === 0,
    );
    await untilEvent('team-a', 'BudgetToppedUp: maria added $2.50 to team-a/team/all');
  });

  it("can list and refund their namespace's part of an incident that is too large for one reply", async () => {
    const limits = [{ name: 'each', unit: 'USD', per: ['agent'], budget: { limit: 9, period: 'Total' } }];
    const body = { apiVersion: 'flyball.dev/v1alpha1', kind: 'RateLimitPolicy', metadata: { name: 'money' } };
    const path = '/apis/flyball.dev/v1alpha1/namespaces/team-a/ratelimitpolicies';
    await server.call({ method: 'POST', path, body: { ...body, spec: { limits } } });
    const rows = Array.from({ length: 1_001 }, (_, at) =>
      writeOffOf(randomBytes(6).toString('hex'), {
        namespace: at === 0 ? 'team-b' : 'team-a',
        agent: randomBytes(600).toString('base64'),
      }),
    );
    const store = createEtcdStore({ address: { urls: [etcd.url] }, clock: createClock() });
    const puts = rows.map(
      (row) => ({ kind: 'put', key: WRITE_OFFS_PREFIX + row.act.id, value: JSON.stringify(row) }) as const,
    );
    for (const part of toWriteParts(puts)) await store.write([], part);
    await store.close();
    const history = await outputOf('token', 'budget history');
    expect(history).toMatch(/team-a\/money\/each \(1,000 keys\) +10.00 USD/);
    expect(history).not.toContain('team-b');
    const refund = /kubectl flyball (budget refund \w+)/.exec(history)?.[1] ?? 'no command';
    expect(await plugin('viewer', refund)).toMatchObject({ code: 1, err: expect.stringContaining('denied') });
    expect(await outputOf('token', refund)).toBe('team-a/money/each: refunded 10.00 USD to 1,000 keys\n');
    await untilEvent('team-a', 'team-a:lead refunded $');
    const records = await outputOf('token', 'budget history --json');
    expect(records.match(/"incident"/g)).toHaveLength(2_000);
  });
});

const MASTER = { username: 'admin', groups: ['system:masters'] };

/** Returns a function that calls the webhook directly, and resolves to its response. */
async function openForger(): Promise<(userInfo: object, object: object) => Promise<unknown>> {
  const { body: configuration } = await server.call({ method: 'GET', path: `${VALIDATING}/limits` });
  const { caBundle } = mapOf(mapOf(listOf(configuration.webhooks)[0]).clientConfig);
  const client = new Agent({ connect: { ca: Buffer.from(String(caBundle), 'base64') } });
  onTestFinished(() => client.close());
  const { origin, pathname: path } = new URL(webhookUrl);
  return async (userInfo, object) => {
    const body = JSON.stringify({ request: { uid: '1', userInfo, object } });
    return (await client.request({ origin, path, method: 'POST', body })).body.json();
  };
}

describe('an admin request', () => {
  it.each([
    ['viewer', 'you may not make changes in this namespace'],
    ['nobody', 'may not list ratelimitpolicies'],
    ['pod', 'cannot be sent with a pod token'],
  ])('from the unauthorized user "%s" is rejected and stops nothing', (user, message) =>
    expectRefusal(user, 'stop --agent coder', message),
  );

  it('is ignored in a dry run or if its user was not set by the API server', async () => {
    const forge = await openForger();
    const path = ROUTES.stop.toPath(actionOf({ namespace: 'team-b', agent: 'unproven' }));
    const review = (metadata: object) => forge(MASTER, { ...requestOf('', path), metadata });
    const name = `stops-${'1'.repeat(32)}`;
    await server.call({ method: 'POST', path: `${REQUESTS}?dryRun=All`, body: requestOf(name, path) });
    // The object's uid is unknown until it is stored, and by then it is too late to use it.
    await review({ name, uid: 'guessed' });
    const { body: stored } = await server.call({ method: 'POST', path: REQUESTS, body: requestOf(name) });
    await review(mapOf(stored.metadata));
    await until(
      () => server.call({ method: 'GET', path: `${REQUESTS}/${name}` }),
      ({ body }) => body.status !== undefined,
    );
    expect(await outputOf('root', 'stops --history')).not.toContain('unproven');
  });

  it('that is forged reveals no permissions, and blocks no real request', async () => {
    const forge = await openForger();
    const send = (userInfo: object, at: number) =>
      forge(userInfo, {
        ...requestOf(''),
        metadata: { name: `stops-${'3'.repeat(32)}`, uid: `guess-${at}` },
      });
    expect(await send({ username: 'stranger' }, 0)).toEqual(await send({ username: 'maria' }, 1));
    await Promise.all(Array.from({ length: 100 }, (_, at) => send(MASTER, at)));
    expect(await outputOf('root', 'stops -A')).toContain('agent-of-b');
  });

  it('is rejected if it has a finalizer, which would prevent its deletion and block an uninstall', async () => {
    const request = requestOf(`stops-${'2'.repeat(32)}`);
    const body = { ...request, metadata: { ...request.metadata, finalizers: ['example.com/keep'] } };
    const reply = await server.call({ method: 'POST', path: `${REQUESTS}?dryRun=All`, body });
    expect(reply.body.message).toContain('may not have finalizers');
  });

  it('cannot be listed by users, and is deleted after a minute', async () => {
    expect(() => server.kubectl('get', 'adminrequests', '--as', 'maria')).toThrow('cannot list');
    const { client, close } = await openClient(server);
    const { items } = await client.send({ method: 'GET', path: REQUESTS, isMetadataOnly: true });
    expect(Object.keys(mapOf(listOf(items)[0])).sort()).toEqual(['apiVersion', 'kind', 'metadata']);
    const sweepIn = async (laterMs: number): Promise<string> => {
      const clock = { ...createClock(), wallMs: () => Date.now() + laterMs };
      await new AdminRequests({ client, clock, log: SILENT, namespaces: () => [] }).sweep();
      return server.kubectl('get', 'adminrequests', '-o', 'name', '--ignore-not-found');
    };
    expect(await sweepIn(0)).not.toBe('');
    expect(await sweepIn(61_000)).toBe('');
    await close();
  });
});

it.each(['root', 'forwarding'])(
  'a stop by %s exits with 1 if a pod has not confirmed it, and stays in force',
  async (user) => {
    const name = `bare-${user}`;
    const path = '/api/v1/namespaces/team-a/pods';
    const patch = (part: string, body: object) =>
      server.call({
        method: 'PATCH',
        path: `${path}/${name}${part}`,
        body,
        contentType: 'application/merge-patch+json',
      });
    const spec = { serviceAccountName: 'lead', containers: [{ name: 'agent', image: 'agent' }] };
    const responses = [
      await server.call({ method: 'POST', path, body: { metadata: { name }, spec } }),
      await patch('/status', { status: { phase: 'Running' } }),
      // A pod that opts in after its creation has no sidecar.
      await patch('', { metadata: { labels: { 'flyball.dev/inject': 'enabled' } } }),
    ];
    expect(responses).toMatchObject([{ status: 201 }, { status: 200 }, { status: 200 }]);
    const stopped = await until(
      () => plugin(user, `stop --agent ${name} -n team-a`),
      ({ err }) => !err.includes('matches no running agent'),
    );
    expect(stopped).toMatchObject({
      code: 1,
      out: expect.stringContaining('The stop reached 0 of 1 pod, and stays in force.'),
      err: expect.stringContaining(`without a sidecar can still make calls: team-a/${name}`),
    });
    expect(await outputOf(user, `resume --agent ${name} -n team-a`)).toContain('lifted the stop on');
  },
);
