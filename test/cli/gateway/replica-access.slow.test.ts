// Tests that every replica of a gateway treats a token alike.

import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { scriptOf } from '../../../e2e/manual.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { FLYBALL, flyball } from '../flyball.ts';
import { type Replicas, startReplicas } from './replicas.ts';

let gateway: Replicas;
beforeAll(async () => {
  gateway = await startReplicas(policyOf(['{name: all, unit: Concurrency, max: 10}']));
});
afterAll(() => gateway.close());

const sendToAll = (user: string, path: string, headers = {}) =>
  Promise.all(gateway.replicas.map((replica) => gateway.send(replica, user, path, { headers })));

it('a forwarded request keeps the agent of its token, even if the token has 200 groups', async () => {
  const groups = Array.from({ length: 200 }, (_, at) => String(at).padEnd(170, 'x'));
  const token = readFileSync(
    await gateway.tokenFile('cleo', { claims: { groups, flyball_agent: 'coder' } }),
    'utf8',
  );
  for (const { text } of await sendToAll('cleo', '/v1/about', { 'flyball-user-token': token }))
    expect(JSON.parse(text)).toMatchObject({ agent: 'coder' });
});

it("the guide's command revokes a user at every replica", async () => {
  const control = `http://127.0.0.1:${gateway.control.healthPort}`;
  const issued = await flyball([
    'token',
    'alice',
    '--key',
    gateway.folder.pathOf('signing.key'),
    '--control',
    control,
  ]);
  const headers = { 'flyball-user-token': issued.out.trim() };
  const statuses = async () =>
    (await sendToAll('alice', '/v1/usage', headers)).map(({ status }) => status).join();
  expect(await statuses()).toBe('200,200');
  const places = { 'http://127.0.0.1:15592': control, flyball: FLYBALL };
  const script = scriptOf('docs/guides/gateway-replicas.md#revoke-at-all-replicas', places);
  const { code, err } = await flyball(['-ec', script], { file: 'sh' });
  expect(code, err).toBe(0);
  await expect.poll(() => statuses().catch(String)).toBe('401,401');
});

it('a replica warns that its revocation file does not reach the others', async () => {
  gateway.folder.write('revoked', 'dora\n');
  expect(await gateway.first.server.said('reloaded')).toMatch(
    /warning: .*revoked applies only to this replica/,
  );
});

it('a revocation reaches every replica, including one that starts later', async () => {
  const statusesOf = async (user: string) =>
    (await sendToAll(user, '/v1/usage')).map(({ status }) => status).join();
  expect(await statusesOf('ann')).toBe('200,200');
  const control = `http://127.0.0.1:${gateway.control.healthPort}`;
  expect(await flyball(['stop', '--key', 'claim:jti=id-of-ann', '--control', control])).toMatchObject({
    code: 0,
  });
  await until(
    // The revocation may abort an open request.
    () => statusesOf('ann').catch(() => ''),
    (statuses) => statuses === '401,401',
  );
  await gateway.add();
  expect([await statusesOf('ann'), await statusesOf('ben')]).toEqual(['401,401,401', '200,200,200']);
});
