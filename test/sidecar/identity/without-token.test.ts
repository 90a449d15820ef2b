// Calls without a token at a sidecar that verifies users, through every front end.

import { Metadata } from '@grpc/grpc-js';
import { describe, expect, it, onTestFinished } from 'vitest';
import { RateLimitService } from '../../../proto/gen/envoy/service/ratelimit/v3/rls_pb.ts';
import { userOf } from '../../../sidecar/identity/identity.ts';
import { taskCallerOf } from '../../../sidecar/tasks/task-caller.ts';
import { createFolder } from '../../folder.ts';
import { sendCall } from '../../send-call.ts';
import { useVirtualTime } from '../../time/virtual-time.ts';
import { WORKLOAD } from '../defaults.ts';
import { startWorld, TOOL, type World } from '../front-ends/grpc/world.ts';
import { readRecord } from '../front-ends/http/books.ts';
import { askChat, chatBody } from '../front-ends/http/chat.ts';
import { policyOf, startGoverned } from '../governed.ts';
import { createIssuer } from './token-issuer.ts';

useVirtualTime();

const issuer = createIssuer('one');
const TOKEN = 'flyball-user-token';

const perUser = (rest = '') =>
  `{name: each, per: [user], unit: Requests, budget: {limit: 1, period: Total}${rest}}`;

function start(policies: string, user?: string): Promise<World> {
  const folder = createFolder({ 'keys.json': JSON.stringify({ keys: [issuer.jwk] }) });
  onTestFinished(folder.remove);
  return startWorld(policies, {
    settings: { userKeys: folder.pathOf('keys.json'), user },
    workload: { user },
  });
}

type Names = { readonly user?: string; readonly token?: string };

/** Each makes one call, and resolves to whether it was allowed. */
const FRONT_ENDS: Readonly<Record<string, (world: World, names: Names) => Promise<boolean>>> = {
  'a header': async (world, { user, token }) => {
    const headers = { ...(user && { 'flyball-user': user }), ...(token && { [TOKEN]: token }) };
    return (await askChat(world, chatBody({}), headers)).status === 200;
  },
  'a body': async (world, { user, token }) =>
    (await askChat(world, chatBody({ user }), token ? { [TOKEN]: token } : {})).status === 200,
  gRPC: ({ client }, { user = '', token }) => {
    const metadata = new Metadata();
    if (token) metadata.set(TOKEN, token);
    return client.reserve({ call: { ...TOOL, user } }, { metadata }).then(Boolean, () => false);
  },
  Envoy: async ({ client }, { user = '', token = '' }) => {
    const entries = Object.entries({ user, [TOKEN]: token }).map(([key, value]) => ({ key, value }));
    const sent = client.send(RateLimitService.method.shouldRateLimit, { descriptors: [{ entries }] });
    return (await sent.response).rawBody.length === 0;
  },
};

async function callAll(name: string, world: World, calls: readonly Names[]): Promise<boolean[]> {
  const allowed = [];
  for (const names of calls) allowed.push((await FRONT_ENDS[name]?.(world, names)) === true);
  return allowed;
}

describe.each(Object.keys(FRONT_ENDS))('with the user in %s', (name) => {
  it('calls without a token share one bucket, whatever name they claim', async () => {
    const [world, token] = [await start(policyOf([perUser()])), await issuer.sign()];
    expect(await callAll(name, world, [{ token }, { token }])).toEqual([true, false]);
    const calls = [{ user: 'alice' }, { user: 'bob' }, {}];
    expect(await callAll(name, world, calls)).toEqual([true, false, false]);
  });

  it('--user none denies every call without a valid token', async () => {
    const world = await start(policyOf([perUser()]), 'none');
    const calls = [{}, { user: 'alice' }, { token: 'forged' }, { token: await issuer.sign() }];
    expect(await callAll(name, world, calls)).toEqual([false, false, false, true]);
  });

  it('a stop of the claimed name still applies', async () => {
    const world = await start(policyOf([perUser()], '  stops: [{user: bob, reason: test}]\n'));
    expect(await callAll(name, world, [{ user: 'bob' }, { user: 'carol' }])).toEqual([false, true]);
  });
});

it('a claimed name does not override --user', async () => {
  const world = await start(policyOf([perUser()]), 'nightly');
  const response = await askChat(world, chatBody({}), { 'flyball-user': 'alice' });
  expect((await readRecord(world, response)).decision).toMatchObject({ user: 'nightly', userVerified: true });
});

it.each([
  ['an override', ', overrides: [{key: {user: boss}, limit: 9}]'],
  ['an exemption', `, match: {when: 'call.user != "boss"'}`],
])('a claimed name does not get %s of that user', async (_, rest) => {
  const [world, token] = [await start(policyOf([perUser(rest)])), await issuer.sign({ sub: 'boss' })];
  const calls = [{ user: 'boss' }, { user: 'boss' }, { token }, { token }];
  expect(await callAll('a header', world, calls)).toEqual([true, false, true, true]);
});

it('the tasks of a claimed name have the same owner as without user keys', () => {
  const ownerUnder = (withoutToken: 'share' | undefined, said: string) =>
    taskCallerOf({ tenant: 't', agent: 'a', ...userOf(WORKLOAD, { said }, withoutToken) });
  expect(ownerUnder('share', 'ann')).toBe(ownerUnder(undefined, 'ann'));
  expect(ownerUnder('share', 'ann')).not.toBe(ownerUnder('share', 'bob'));
});

it('--user none tells a caller where to send the token, and requires keys', async () => {
  const response = await askChat(await start(policyOf([perUser()]), 'none'), chatBody({}), {});
  expect([response.status, response.text]).toEqual([401, expect.stringContaining(`in the ${TOKEN} header`)]);
  await expect(startGoverned({ policies: '', settings: { user: 'none' } })).rejects.toThrow('--user-keys');
});

it('an approver is told if the name of the user is only claimed', async () => {
  const world = await start(policyOf([perUser()], '  requireApproval: [{tools: [refund], defer: true}]\n'));
  await sendCall(`${world.url}/v1/reservations?tool=refund&user=vera`, {});
  expect(await world.sidecar.approvals.listOpen()).toMatchObject([
    { user: 'vera', what: 'the tool refund (unverified user)' },
  ]);
});
