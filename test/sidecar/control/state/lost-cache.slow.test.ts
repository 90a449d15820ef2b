// A gateway's sidecar restarts while its control plane is down, and one file of its cache is damaged.

import { cpSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { findFreePort } from '../../../../examples/processes/free-port.ts';
import { toPriceUpdate } from '../../../../lib/prices/price-update.ts';
import { StoredPrices } from '../../../../operator/prices/stored-prices.ts';
import type { SidecarAccess } from '../../../../operator/sidecars/sidecar-access.ts';
import { GatewayKeys } from '../../../../sidecar/state/gateway-keys.ts';
import { actionOf } from '../../../core/stops/actions.ts';
import { createFolder } from '../../../folder.ts';
import { ControlWorld } from '../../../operator/control-world.ts';
import { createMemoryStore } from '../../../operator/store/memory-store.ts';
import { SILENT } from '../../../silent-log.ts';
import { advance, idle, settled, useVirtualTime } from '../../../time/virtual-time.ts';
import { policyOf } from '../../governed.ts';
import { call, gatewayPartsOf, openCallerPort, readiness, startControlled } from '../controlled.ts';

const clock = useVirtualTime();

const ANY = ['deleted', 'emptied', 'truncated'];

/** Each file of the cache, with the damages after which every call is denied. */
const FILES: Record<string, readonly string[]> = {
  'control-keys.json': ANY,
  'control-labels.json': ANY,
  'control-policies.jsonl': ANY,
  'control-prices.txt': ANY,
  'control-settings.json': ANY,
  'control-stops.json': ANY,
  // It has what is left of each share, so its loss leaves nothing to spend.
  'control-parts.json': [],
  // Without it, the calls that need a sealed id are denied.
  'control-secret': [],
  // With another holder, the folder counts as a copy, whose labels are discarded.
  'control-holder': ['truncated'],
  'control-place': [],
  'control.lock': [],
};

const DAMAGES: Record<string, (path: string) => void> = {
  deleted: (path) => rmSync(path),
  emptied: (path) => truncateSync(path),
  truncated: (path) => truncateSync(path, Math.floor(statSync(path).size / 2)),
};

const POLICIES = `${policyOf([
  `{name: none, match: {when: 'call.user == "banned"'}, per: [pod], unit: Requests, rates: [{limit: 0, window: 1h}]}`,
  `{name: calls, match: {when: 'call.user == "spender"'}, unit: Requests, budget: {limit: 100, period: Month}, onLimit: {action: Deny}}`,
])}---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: labelled}
spec: {selector: {matchLabels: {suspect: 'yes'}}, stops: [{user: labelled}]}
`;
const LABELS = {
  pod: { labels: { suspect: 'yes' }, version: 1n },
  namespace: { labels: { 'kubernetes.io/metadata.name': 'default' }, version: 1n },
};
const TOKEN = `e30.${Buffer.from(JSON.stringify({ 'kubernetes.io': { pod: { uid: 'one' } } })).toString('base64url')}.x`;
const LEAKED = { id: 'leaked', user: 'ann', issuedMs: 0 };

const ENFORCED = { stopped: 'STOPPED', labelled: 'STOPPED', banned: 'LIMIT_IS_ZERO', other: null };
const MISSING = 'POLICIES_MISSING';
const ALL_DENIED = { stopped: expect.any(String), labelled: MISSING, banned: MISSING, other: MISSING };

/** Returns the folder that a sidecar leaves if it crashes in an outage, after it has spent its share of a budget. */
async function crashInOutage() {
  const [world, folder] = [new ControlWorld(), createFolder({ token: TOKEN })];
  onTestFinished(() => world.close().then(folder.remove));
  const listen = { host: '127.0.0.1', port: await findFreePort() };
  const pod = crypto.randomUUID();
  const access: SidecarAccess = {
    createServer,
    identify: async () => ({ namespace: 'default', name: pod, podUid: 'one' }),
    close: () => undefined,
  };
  const startControl = () =>
    world.start(POLICIES, {
      settings: { listen, sidecarSettings: '{"withoutPolicy":"deny"}' },
      access,
      podLabels: { labelsOfPod: () => LABELS, onChange: () => undefined },
    });
  const startSidecar = async (state: string) => {
    const keys = new GatewayKeys('default', clock);
    const governed = await startControlled([`127.0.0.1:${listen.port}`], {
      settings: { state: folder.pathOf(state), controlToken: folder.pathOf('token') },
      workload: { pod },
      parts: { gateway: gatewayPartsOf(keys) },
    });
    const port = await openCallerPort(governed);
    const reasonOf = async (user: string) =>
      (await call(port, { 'flyball-user': user })).headers.get('flyball-reason');
    const reasons = async () =>
      Object.fromEntries(
        await Promise.all(Object.keys(ENFORCED).map(async (user) => [user, await reasonOf(user)])),
      );
    return {
      governed,
      reasonOf,
      reasons,
      acceptsLeaked: () => keys.areKnown && !keys.index.isRevoked(LEAKED),
    };
  };

  const control = await startControl();
  const wallMs = Math.floor(clock.wallMs());
  const prices = toPriceUpdate([], { takenMs: wallMs, changedMs: wallMs, source: 'file', etag: '' });
  await new StoredPrices({ store: createMemoryStore(clock, world.keys), clock, log: SILENT }).save(prices);
  await control.admin.stop(actionOf({ user: 'stopped' }));
  const revocation = {
    kind: 'revocation',
    id: LEAKED.id,
    by: 'root',
    atMs: 1,
    expiresMs: wallMs + 3_600_000,
  } as const;
  await control.admin.recordKeys({ namespace: 'default', records: [revocation] });
  await settled();
  const first = await startSidecar('first');
  await first.governed.sidecar.objectOwners.secret();
  for (let round = 0; round < 3; round++) await first.reasonOf('spender').then(settled);
  await control.close();
  let spent = 0;
  while ((await first.reasonOf('spender')) === null) spent += 1;
  expect(spent).toBeGreaterThan(0);
  await idle();
  cpSync(folder.pathOf('first'), folder.pathOf('state'), { recursive: true });
  await first.governed.close();
  return { folder, startControl, restart: () => startSidecar('state') };
}

it('an intact cache has only the listed files, and enforces everything', async () => {
  const { folder, restart } = await crashInOutage();
  expect(readdirSync(folder.pathOf('state')).sort()).toEqual(Object.keys(FILES).sort());
  const { reasons, reasonOf, acceptsLeaked } = await restart();
  expect([await reasons(), await reasonOf('spender'), acceptsLeaked()]).toEqual([
    ENFORCED,
    'OWNER_MISSING',
    false,
  ]);
});

describe.each(Object.entries(FILES))('if %s', (file, fatal) => {
  it.each(Object.entries(DAMAGES))(
    'is %s, nothing is forgotten, and the sidecar recovers',
    async (name, damage) => {
      const isNeeded = fatal.includes(name);
      const { folder, restart, startControl } = await crashInOutage();
      damage(folder.pathOf(`state/${file}`));
      // The first restart must not make the loss look like a valid state.
      await (await restart()).governed.close();
      const { governed, reasons, reasonOf, acceptsLeaked } = await restart();
      expect(await reasons()).toEqual(isNeeded ? ALL_DENIED : ENFORCED);
      expect([await reasonOf('spender'), acceptsLeaked()]).toEqual([
        isNeeded ? MISSING : 'OWNER_MISSING',
        false,
      ]);
      expect((await readiness(governed)).status).toBe(isNeeded ? 503 : 200);

      const control = await startControl();
      await advance(20_000);
      expect([await reasons(), acceptsLeaked()]).toEqual([ENFORCED, false]);
      await control.close();
      await governed.close();
      expect(await (await restart()).reasons()).toEqual(ENFORCED);
    },
  );
});

it.each([
  ['control-stops.json', 'deleted'],
  ['control-labels.json', 'truncated'],
  ['control-keys.json', 'emptied'],
])('a folder of version 0.7 also notices that %s is %s', async (file, damage) => {
  const { folder, restart } = await crashInOutage();
  const policies = folder.pathOf('state/control-policies.jsonl');
  writeFileSync(policies, readFileSync(policies, 'utf8').replace(/,"files":\[.*?\]/, ''));
  DAMAGES[damage]?.(folder.pathOf(`state/${file}`));
  expect(await (await restart()).reasons()).toEqual(ALL_DENIED);
});

it.each([
  ['a changed id', (text: string) => text.replace('leaked', 'leakeb')],
  ['no list', () => '{"format":1}'],
  ['an invalid record', () => '{"format":1,"records":[{"kind":"revocation"}]}'],
])('key records that are valid JSON with %s count as lost', async (_, edit) => {
  const { folder, restart } = await crashInOutage();
  const path = folder.pathOf('state/control-keys.json');
  writeFileSync(path, edit(readFileSync(path, 'utf8')));
  expect((await restart()).acceptsLeaked()).toBe(false);
});
