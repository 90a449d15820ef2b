// An unreadable policy does not prevent others from loading: in a sidecar, in an owner, or from a replica's files.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createPolicyDirectory } from '../../cli/policy/policy-directory.ts';
import { toPublishedDocument } from '../../operator/registry/policy-document.ts';
import { Registry } from '../../operator/registry/registry.ts';
import { ControlWorld } from '../operator/control-world.ts';
import { createMemoryStore } from '../operator/store/memory-store.ts';
import { call, readiness, startControlled, startScripted } from '../sidecar/control/controlled.ts';
import type { Governed } from '../sidecar/governed.ts';
import { until } from '../sidecar/until.ts';
import { temporaryFolder } from '../temporary-folder.ts';
import { advance, idle, useVirtualTime } from '../time/virtual-time.ts';

const clock = useVirtualTime();

const documentOf = (name: string, spec: object): string =>
  JSON.stringify({ apiVersion: 'flyball.dev/v1alpha1', kind: 'RateLimitPolicy', metadata: { name }, spec });
const denying = (name: string, rest = {}) => documentOf(name, { restrictedTools: [name], ...rest });
const budget = (name: string) => ({
  limits: [{ name, unit: 'Requests', budget: { limit: 1, period: 'Total' }, onLimit: { action: 'Deny' } }],
});

const LATER = { fieldOfLaterVersion: true };
/** Without a valid version, an unreadable policy denies the agents that it selects. */
const LATER_FOR_OTHERS = { ...LATER, selector: { matchLabels: { app: 'other' } } };
const TOOLS = { workload: { tenant: 'default' }, upstreams: { web: '/tools' } };

async function deniedOf({ url }: Governed): Promise<string> {
  const isDenied = async (tool: string) => (await fetch(`${url}/upstream/web/${tool}`)).status === 403;
  const denied = await Promise.all(['a', 'b', 'c'].map(async (tool) => ((await isDenied(tool)) ? tool : '')));
  return denied.join('');
}

function startWorld(): ControlWorld {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  return world;
}

it('a sidecar loads readable policies, and keeps the last valid version of an unreadable policy across restarts', async () => {
  const control = await startScripted(denying('a'));
  const options = { ...TOOLS, settings: { state: temporaryFolder() } };
  const first = await startControlled([control.address], options);
  control.send([documentOf('a', LATER), denying('b'), denying('c', LATER_FOR_OTHERS)]);
  await idle();
  expect(await deniedOf(first)).toBe('ab');
  expect((await readiness(first)).details['newest policies']).toMatch(
    /active except for.*RateLimitPolicy\/default\/a/,
  );
  await first.close();
  expect(await deniedOf(await startControlled([control.address], options))).toBe('ab');
});

it('a sidecar denies calls when its last valid policy has a limit that the owner no longer has', async () => {
  const control = await startScripted(documentOf('a', budget('old')));
  const sidecar = await startControlled([control.address], TOOLS);
  await control.publish(documentOf('a', budget('new')), [documentOf('a', LATER), denying('b')]);
  await idle();
  expect((await readiness(sidecar)).details['newest policies']).toContain('active except for');
  await advance(1_500);
  expect((await call(sidecar)).headers.get('flyball-reason')).toBe('OWNER_MISSING');
});

it('an owner denies calls under a limit whose policy it cannot read', async () => {
  const control = await startScripted(documentOf('a', budget('old')));
  const sidecar = await startControlled([control.address], TOOLS);
  expect((await call(sidecar)).status).toBe(200);
  control.send([documentOf('a', budget('new'))], true);
  await idle();
  expect(control.applied).toHaveLength(2);
  await advance(1_500);
  expect((await call(sidecar)).headers.get('flyball-reason')).toBe('OWNER_MISSING');
});

it('an owner enforces readable policies, and a publisher preserves the unreadable one', async () => {
  const world = startWorld();
  const registry = new Registry(createMemoryStore(clock, world.keys), clock);
  const documents = [documentOf('a', LATER_FOR_OTHERS), denying('c')].map(toPublishedDocument);
  await registry.publish({ documents, by: 'later', conditions: [] });
  const load = {
    kind: 'loaded',
    policies: [],
    warnings: [],
    documents: [documentOf('b', budget('calls'))],
    kept: ['RateLimitPolicy/default/a'],
  } as const;
  const replica = await world.start({
    load: async () => load,
    watch: (changed) => changed(load),
    close: () => undefined,
  });
  await idle();
  expect((await replica.view()).policies?.revision).toBe(2);
  const sidecar = await startControlled([replica.address], TOOLS);
  expect([(await call(sidecar)).status, (await call(sidecar)).status]).toEqual([200, 429]);
  await idle();
  expect((await replica.view()).sidecars[0]?.problem).toContain('default/a');
});

it('while one file is invalid, a replica publishes the other files and removes no policy', async () => {
  const folder = temporaryFolder();
  const write = (name: string, text: string) => writeFileSync(join(folder, `${name}.yaml`), text);
  write('a', denying('a'));
  write('c', denying('c', LATER));
  const replica = await startWorld().start(createPolicyDirectory(folder));
  const sidecar = await startControlled([replica.address], TOOLS);
  const untilDenied = (tools: string) =>
    until(
      () => deniedOf(sidecar),
      (denied) => denied === tools,
    );
  await untilDenied('a');
  write('a', 'kind: [RateLimitPolicy');
  write('b', denying('b'));
  await untilDenied('ab');
  rmSync(join(folder, 'a.yaml'));
  write('c', denying('c'));
  await untilDenied('bc');
});

it('a duplicate policy name does not replace the published policy', async () => {
  const folder = temporaryFolder();
  writeFileSync(join(folder, 'a.yaml'), denying('a'));
  const replica = await startWorld().start(createPolicyDirectory(folder));
  const sidecar = await startControlled([replica.address], TOOLS);
  await idle();
  expect(await deniedOf(sidecar)).toBe('a');
  // This file is read before a.yaml.
  writeFileSync(join(folder, 'a copy.yaml'), `${denying('a', { restrictedTools: ['c'] })}\n${denying('b')}`);
  const denied = await until(
    () => deniedOf(sidecar),
    (tools) => tools.includes('b'),
  );
  expect([denied.includes('c'), await deniedOf(sidecar)]).toEqual([false, 'ab']);
});
