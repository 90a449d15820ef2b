// Tokens with the claims that each identity provider documents. test/identity-provider/ runs a real Keycloak.

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { Metadata } from '@grpc/grpc-js';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parseClusterSettings, toClusterTokens } from '../../../sidecar/settings/cluster-settings.ts';
import { DIRECT } from '../../direct-egress.ts';
import { createFolder } from '../../folder.ts';
import { SILENT } from '../../silent-log.ts';
import { testClock } from '../../time/test-clock.ts';
import { useVirtualTime } from '../../time/virtual-time.ts';
import { call } from '../control/controlled.ts';
import { startProxy } from '../front-ends/forward-proxy/world.ts';
import { CHAT, startWorld } from '../front-ends/grpc/world.ts';
import { connect, RESPONSES, startWorld as startSocketWorld } from '../front-ends/websocket/world.ts';
import { policyOf } from '../governed.ts';
import { startWorld as startTaskWorld, taskPolicy } from '../tasks/world.ts';
import { createIssuer } from './token-issuer.ts';

useVirtualTime();

const issuer = createIssuer('one', 'rsa');
const KEYS = JSON.stringify({ keys: [issuer.jwk] });

function keysFile(): string {
  const folder = createFolder({ 'keys.json': KEYS });
  onTestFinished(folder.remove);
  return folder.pathOf('keys.json');
}

type Provider = {
  readonly name: string;
  readonly iss: string;
  /** The claim that names a user's team. */
  readonly team: string;
  /** The claim that names the organization. Its value is `ours` or `theirs`. */
  readonly org: string;
  /** The other claims of a token for the audience `agents`. */
  claims(team: string, org: string): Record<string, unknown>;
};

const PROVIDERS: readonly Provider[] = [
  {
    name: 'Entra ID',
    iss: 'https://login.microsoftonline.com/tenant/v2.0',
    team: 'groups',
    org: 'tid',
    claims: (team, tid) => ({
      aud: 'agents',
      tid,
      oid: randomUUID(),
      scp: 'read write',
      ver: '2.0',
      groups: [...Array.from({ length: 199 }, () => randomUUID()), team],
    }),
  },
  {
    name: 'Google',
    iss: 'https://accounts.google.com',
    team: 'email',
    org: 'hd',
    claims: (email, hd) => ({ aud: 'agents', azp: 'agents', email, email_verified: true, hd }),
  },
  {
    name: 'Okta',
    iss: 'https://example.okta.com/oauth2/default',
    team: 'groups',
    org: 'cid',
    claims: (team, cid) => ({ aud: 'agents', ver: 1, cid, scp: ['openid'], groups: ['Everyone', team] }),
  },
  {
    name: 'Cognito',
    iss: 'https://cognito-idp.eu-west-1.amazonaws.com/eu-west-1_example',
    team: 'cognito:groups',
    org: 'custom:org',
    claims: (team, org) => ({
      client_id: 'agents',
      token_use: 'access',
      scope: 'openid',
      'cognito:groups': [team],
      'custom:org': org,
    }),
  },
  {
    name: 'Auth0',
    iss: 'https://example.auth0.com/',
    team: 'https://example.com/app_metadata.teams',
    org: 'org_id',
    claims: (team, org) => ({
      aud: ['agents', 'https://example.auth0.com/userinfo'],
      org_id: org,
      permissions: [],
      'https://example.com/app_metadata': { teams: [team, 'staff'] },
    }),
  },
  {
    name: 'Keycloak',
    iss: 'https://id.example/realms/company',
    team: 'realm_access.roles',
    org: 'resource_access.agents.roles',
    claims: (team, org) => ({
      aud: ['agents', 'account'],
      typ: 'Bearer',
      realm_access: { roles: ['offline_access', team] },
      resource_access: { agents: { roles: [org] }, account: { roles: ['view-profile'] } },
    }),
  },
  {
    name: 'Kubernetes',
    iss: 'https://kubernetes.default.svc.cluster.local',
    team: 'kubernetes.io.namespace',
    org: 'kubernetes.io.serviceaccount.name',
    claims: (namespace, name) => ({
      aud: ['agents'],
      'kubernetes.io': { namespace, pod: { name: 'a', uid: 'b' }, serviceaccount: { name, uid: 'c' } },
    }),
  },
];

it.each(PROVIDERS)(
  'with $name tokens, each team has its own budget and users of other organizations are denied',
  async (provider) => {
    const part = `"claim:${provider.team}"`;
    const limit = `{name: teams, match: {keys: {${part}: ["team-*"]}}, per: [${part}], unit: Requests, budget: {limit: 1, period: Total}}`;
    const userRequiredClaims = new Map([[provider.org, ['ours']]]);
    const world = await startWorld(policyOf([limit]), {
      settings: {
        userKeys: keysFile(),
        userIssuer: provider.iss,
        userAudience: 'agents',
        userRequiredClaims,
      },
    });
    const statusOf = async (team: string, org = 'ours') => {
      const token = await issuer.sign({
        iss: provider.iss,
        sub: randomUUID(),
        ...provider.claims(team, org),
      });
      return (await call(world, { 'flyball-user-token': token })).status;
    };
    expect([await statusOf('team-a'), await statusOf('team-a')]).toEqual([200, 429]);
    expect([await statusOf('team-b', 'theirs'), await statusOf('team-b')]).toEqual([401, 200]);
  },
);

it("the required claims set in the Helm chart reach the cluster's sidecars", async () => {
  const sent = { userKeys: KEYS, userRequiredClaims: 'hd=example.com' };
  const context = { egress: DIRECT, clock: testClock(), log: SILENT, signal: AbortSignal.abort() };
  const tokens = toClusterTokens(parseClusterSettings(JSON.stringify(sent)), context);
  expect(await tokens?.check(await issuer.sign({ hd: 'example.com' }))).toMatchObject({ kind: 'verified' });
  expect(await tokens?.check(await issuer.sign({ hd: 'example.org' }))).toMatchObject({ kind: 'refused' });
  expect(() => parseClusterSettings(JSON.stringify({ ...sent, userRequiredClaims: 'hd' }))).toThrow(
    'sidecar.userRequiredClaims',
  );
});

describe('a token with 200 long groups', async () => {
  const groups = Array.from({ length: 200 }, (_, at) => `g${at}-`.padEnd(170, 'x'));
  const token = await issuer.sign({ groups });
  const headers = { 'flyball-user-token': token };
  const limitOf = (unit: string, more = ''): string =>
    `{name: last, match: {keys: {"claim:groups": ["g199-*"]}${more}}, unit: ${unit}, budget: {limit: 1, period: Total}}`;
  const POLICY = policyOf([limitOf('Requests')]);
  const withKeys = () => ({ settings: { userKeys: keysFile() } });

  it('works over HTTP/1.1 and HTTP/2', async () => {
    const world = await startWorld(POLICY, withKeys());
    expect((await call(world, headers)).status).toBe(200);
    const session = connectHttp2(world.url);
    const [response] = await once(session.request({ ':path': '/openai/v1/models', ...headers }), 'response');
    session.destroy();
    expect(response[':status']).toBe(429);
  });

  it('works on a WebSocket', async () => {
    const policies = policyOf([limitOf('Requests', ', kinds: [LLM]')]);
    const socket = await connect(await startSocketWorld({ policies, ...withKeys() }), RESPONSES, headers);
    expect([await socket.ask(), await socket.ask()].map(({ type }) => type === 'error')).toEqual([
      false,
      true,
    ]);
  });

  it('works for a tunnel', async () => {
    const world = await startProxy(POLICY, withKeys());
    const statusOf = async () => {
      const { socket, head } = await world.tunnel('a.test:443', `Flyball-User-Token: ${token}\r\n`);
      socket.destroy();
      return head.split(' ')[1];
    };
    expect([await statusOf(), await statusOf()]).toEqual(['200', '429']);
  });

  it('works for a task', async () => {
    const policies = taskPolicy({ limits: [limitOf('ToolCalls')] });
    const world = await startTaskWorld({ policies, ...withKeys() });
    await world.submit(headers);
    await world.tool.call();
    expect((await world.send('/upstream/tools/search', { method: 'POST', headers })).body).toContain(
      'test/last',
    );
  });

  it('is read from the metadata of a gRPC call', async () => {
    const world = await startWorld(POLICY, withKeys());
    const metadata = new Metadata();
    metadata.set('flyball-user-token', token);
    const reserve = () => world.client.reserve({ call: CHAT }, { metadata });
    await reserve();
    await expect(reserve()).rejects.toThrow('Budget used up for test/last');
  });
});
