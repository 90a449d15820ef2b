// Prices and user keys that real replicas send to a real sidecar.

import { existsSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { CachedSnapshot } from '../../../lib/state-file/cached-snapshot.ts';
import { parseClusterSettings } from '../../../sidecar/settings/cluster-settings.ts';
import { applyOfferedSettings, SAVED_SETTINGS } from '../../../sidecar/settings/sent-settings.ts';
import { createFolder } from '../../folder.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { dollarsAt } from '../../price-server.ts';
import { SILENT } from '../../silent-log.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { call, startControlled } from '../control/controlled.ts';
import { readRecord } from '../front-ends/http/books.ts';
import { askChat, chatBody } from '../front-ends/http/chat.ts';
import { type Governed, policyOf } from '../governed.ts';
import { createIssuer } from '../identity/token-issuer.ts';

useVirtualTime();

const POLICIES = policyOf([
  '{name: calls, match: {upstreams: [none]}, unit: Requests, rates: [{limit: 1, window: 1m}]}',
]);
const issuer = createIssuer('one');

/** A price file that charges `dollars` per thousand tokens. */
function pricesOf(dollars: number): string {
  const price = { inputPerMTok: `${dollars}000`, outputPerMTok: `${dollars}000` };
  return JSON.stringify({ date: '2026-12-24', models: { 'gpt-*': price } });
}

async function startReplica(sent: object, world = new ControlWorld()) {
  onTestFinished(() => world.close());
  return {
    world,
    replica: await world.start(POLICIES, { settings: { sidecarSettings: JSON.stringify(sent) } }),
  };
}

async function dollarsPerThousand(sidecar: Governed): Promise<number | undefined> {
  const dollars = await dollarsAt(sidecar);
  return dollars && dollars / 1_000;
}

const firstPrice = async (sidecar: Governed): Promise<number | undefined> => {
  await idle();
  return dollarsPerThousand(sidecar);
};

describe('prices from the control plane', () => {
  it('apply from the first call and follow changes on the replicas', async () => {
    const { world, replica } = await startReplica({ prices: pricesOf(1) });
    const { replica: next } = await startReplica({ prices: pricesOf(1) }, world);
    const sidecar = await startControlled([replica.address, next.address]);
    expect(await firstPrice(sidecar)).toBe(1);
    await replica.close();
    await startReplica({ prices: pricesOf(2) }, world);
    await settled();
    expect(await sidecar.metrics()).toMatch(/replicas\{state="connected"[^}]*\} 2/);
    await next.close();
    await settled();
    expect(await dollarsPerThousand(sidecar)).toBe(2);
  });

  it('still apply after a restart while no replica can be reached', async () => {
    const folder = createFolder();
    onTestFinished(folder.remove);
    const { replica } = await startReplica({ prices: pricesOf(1) });
    const options = { settings: { podState: folder.path } };
    const first = await startControlled([replica.address], options);
    await firstPrice(first);
    await first.close();
    await replica.close();
    expect(existsSync(folder.pathOf('control-settings.json'))).toBe(true);
    expect(await dollarsPerThousand(await startControlled([replica.address], options))).toBe(1);
  });

  it('do not override prices from --prices', async () => {
    const folder = createFolder({ 'prices.json': pricesOf(3) });
    onTestFinished(folder.remove);
    const { replica } = await startReplica({ prices: pricesOf(1) });
    const sidecar = await startControlled([replica.address], {
      settings: { prices: folder.pathOf('prices.json') },
    });
    expect(await firstPrice(sidecar)).toBe(3);
  });
});

describe('calls without a token, where the cluster has user keys', () => {
  const userKeys = JSON.stringify({ keys: [issuer.jwk] });

  it.each([
    [{}, 200],
    [{ withoutToken: 'deny' }, 401],
  ])('count as one user, and under %j get %i', async (sent, status) => {
    const { replica } = await startReplica({ userKeys, ...sent });
    const sidecar = await startControlled([replica.address]);
    await idle();
    const response = await askChat(sidecar, chatBody({}), { 'flyball-user': 'ann' });
    expect(response.status).toBe(status);
    expect((await readRecord(sidecar, response)).decision).toMatchObject({ user: 'unknown' });
  });
});

describe('an agent that no policy selects', () => {
  const selecting = (app: string): string => `${POLICIES}  selector: {matchLabels: {app: ${app}}}\n`;
  const labels = new Map([['app', 'coder']]);

  async function start(policies: string, sent: object, podState?: string) {
    const world = new ControlWorld();
    onTestFinished(() => world.close());
    const replica = await world.start(policies, { settings: { sidecarSettings: JSON.stringify(sent) } });
    const sidecar = await startControlled([replica.address], { settings: { labels, podState } });
    await idle();
    const first = await call(sidecar);
    return { replica, sidecar, first };
  }

  it('is allowed by default', async () => {
    expect((await start(selecting('other'), {})).first.status).toBe(200);
  });

  it.each([
    ['the cluster has no policy', ''],
    ['the policies select others', selecting('other')],
  ])('is denied under withoutPolicy=deny only while %s', async (_case, policies) => {
    const { replica, sidecar, first } = await start(policies, { withoutPolicy: 'deny' });
    expect(first).toMatchObject({
      status: 403,
      body: expect.stringContaining('no policy selects this agent'),
    });
    for (const [app, status] of [
      ['coder', 200],
      ['other', 403],
    ] as const) {
      replica.edit(selecting(app));
      await settled();
      expect((await call(sidecar)).status).toBe(status);
    }
  });

  it('stays denied after a restart while no replica can be reached', async () => {
    const folder = createFolder();
    onTestFinished(folder.remove);
    const { replica, sidecar } = await start(selecting('other'), { withoutPolicy: 'deny' }, folder.path);
    await sidecar.close();
    await replica.close();
    const again = await startControlled([replica.address], { settings: { labels, podState: folder.path } });
    expect((await call(again)).status).toBe(403);
  });
});

it('verifies users with the keys, header, claim and issuer from the control plane', async () => {
  const userKeys = JSON.stringify({ keys: [issuer.jwk] });
  const { replica } = await startReplica({
    userKeys,
    userTokenHeader: 'x-who',
    userClaim: 'email',
    userIssuer: 'us',
  });
  const sidecar = await startControlled([replica.address]);
  await firstPrice(sidecar);
  const ask = async (iss: string) =>
    askChat(sidecar, chatBody({}), { 'x-who': await issuer.sign({ iss, email: 'a@b' }) });
  expect((await readRecord(sidecar, await ask('us'))).decision).toMatchObject({
    user: 'a@b',
    userVerified: true,
  });
  expect((await ask('them')).status).toBe(401);
});

it('settings do not flap while replicas differ, and invalid ones are logged once', () => {
  const seen: string[] = [];
  const log = { ...SILENT, error: (message: string) => void seen.push(message) };
  const sent = new CachedSnapshot(SAVED_SETTINGS, { folder: undefined, log });
  sent.onChange((text) => {
    if (text === 'newer') throw new Error('unknown');
    seen.push(text);
  });
  for (const offered of [['old'], ['new', 'old'], [], ['new'], ['old', 'new'], ['newer'], ['newer'], ['']])
    applyOfferedSettings(sent, offered, log);
  expect(seen).toEqual(['old', 'new', expect.stringContaining('upgrade this sidecar'), '']);
});

it.each([
  [{ prices: 'prices.json' }, 'the price table in sidecar.prices is not valid JSON'],
  [{ prices: '{"models": 1}' }, 'the price table in sidecar.prices is not valid'],
  [{ userKeys: '{"keys": []}' }, 'the user key source in sidecar.userKeys must have a "keys" list'],
  [{ userIssuer: 'us' }, 'sidecar.userIssuer requires sidecar.userKeys to verify users'],
  [
    { userTokenHeader: 'authorization' },
    'sidecar.userTokenHeader: the value "authorization" is a reserved header',
  ],
  [{ userKeysUrl: 'https://id.example/keys' }, 'requires sidecar.userAudience'],
  [{ withoutToken: 'deny' }, 'sidecar.withoutToken requires sidecar.userKeys'],
  [{ withoutPolicy: 'block' }, 'sidecar.withoutPolicy: the value "block"'],
  [{ prices: 1 }, 'must be a JSON object with string values'],
])('rejects %j and names the invalid value', (given, problem) => {
  expect(() => parseClusterSettings(JSON.stringify(given))).toThrow(problem);
});
