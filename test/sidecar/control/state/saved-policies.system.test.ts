import { readdirSync, readFileSync, statSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Log } from '../../../../lib/runtime/log.ts';
import { digestOf } from '../../../../lib/wire/digest.ts';
import { createFolder, type Folder } from '../../../folder.ts';
import { SILENT } from '../../../silent-log.ts';
import { policyOf } from '../../governed.ts';
import { startSidecarProcess } from '../../sidecar-process.ts';
import { until } from '../../until.ts';
import { call, readiness, startControlled, startScripted } from '../controlled.ts';

const FILE = 'control-policies.jsonl';

/** Allows one call. The limit is per pod, so the sidecar enforces it without a reserve request. */
const ONE = policyOf([
  '{name: l, unit: Requests, per: [pod], rates: [{limit: 1, window: 744h}], onLimit: {action: Deny}}',
]);
const NONE = policyOf(['{name: l, unit: Requests, per: [pod], rates: [{limit: 0, window: 744h}]}']);

const LARGE = JSON.stringify({
  apiVersion: 'flyball.dev/v1alpha1',
  kind: 'RateLimitPolicy',
  metadata: { name: 'p', annotations: { note: 'x'.repeat(100_000) } },
  spec: { restrictedTools: ['rm'] },
});

function stateFolder(files: Readonly<Record<string, string>> = {}): Folder {
  const folder = createFolder(files);
  onTestFinished(() => folder.remove());
  return folder;
}

/** Returns the revision in the saved policies file, or 0 if there is none yet. */
function savedRevision(path: string): number {
  try {
    return JSON.parse(readFileSync(path, 'utf8').split('\n')[0] ?? '').revision;
  } catch {
    return 0;
  }
}

/** Returns a logger and the list of warnings that it has received. */
function listen(): { readonly log: Log; readonly warnings: string[] } {
  const warnings: string[] = [];
  return { log: { ...SILENT, warn: (message) => warnings.push(message) }, warnings };
}

/** Runs a sidecar against this control plane, stops it, and returns its state folder. */
async function followed(address: string): Promise<Folder> {
  const folder = stateFolder();
  const sidecar = await startControlled([address], { settings: { state: folder.path } });
  await sidecar.close();
  return folder;
}

describe('a restarted sidecar', () => {
  it('uses its saved policies while no replica is reachable, and reports that it is using them', async () => {
    const control = await startScripted(ONE);
    const { address } = control;
    const folder = await followed(address);
    await control.close();
    const { log, warnings } = listen();
    const sidecar = await startControlled([address], { settings: { state: folder.path }, log });
    expect([(await call(sidecar)).status, (await call(sidecar)).status]).toEqual([200, 429]);
    expect(await readiness(sidecar)).toMatchObject({
      status: 200,
      details: {
        policies: 'Revision 1 is active.',
        control: 'No control replica is connected: using the policies saved by a previous run.',
      },
    });
    await until(
      () => warnings,
      (said) => said.includes('no control replica is reachable: using the saved policies'),
    );
  });

  it('reports which policies it has and accepts newer ones', async () => {
    const control = await startScripted(ONE);
    const folder = await followed(control.address);
    await control.publish(NONE);
    const sidecar = await startControlled([control.address], { settings: { podState: folder.path } });
    await until(
      () => call(sidecar),
      ({ status }) => status === 403,
    );
    expect(control.hellos.map(({ revision, lineage }) => [Number(revision), lineage])).toEqual([
      [0, ''],
      [1, 'registry'],
    ]);
    await until(
      () => savedRevision(folder.pathOf(FILE)),
      (revision) => revision === 2,
    );
  });

  it('ignores a control plane whose policy registry was replaced, and explains how to switch to the new registry', async () => {
    const control = await startScripted(ONE);
    const folder = await followed(control.address);
    control.lineage = 'restored';
    await control.publish(NONE);
    const sidecar = await startControlled([control.address], { settings: { state: folder.path } });
    const { details } = await until(
      () => readiness(sidecar),
      (ready) => ready.details.control?.includes('another registry') === true,
    );
    expect(details.control).toContain(
      `to switch to it, delete ${folder.pathOf(FILE)} and restart the sidecar`,
    );
    expect((await call(sidecar)).status).toBe(200);
  });
});

it.each([
  ['Open', 200],
  ['Share', 503],
])(
  'shared limits in saved policies follow failureMode %s while no owner is reachable',
  async (mode, status) => {
    const shared = '{name: l, unit: Requests, rates: [{limit: 9, window: 744h}]}';
    const control = await startScripted(policyOf([shared], `  failureMode: ${mode}\n`));
    const folder = await followed(control.address);
    await control.close();
    const sidecar = await startControlled([control.address], { settings: { state: folder.path } });
    expect((await call(sidecar)).status).toBe(status);
  },
);

it('saved policies survive a sidecar crash', async () => {
  const control = await startScripted(ONE);
  const folder = stateFolder();
  const settings = { state: folder.path, control: { addresses: [control.address], isEncrypted: false } };
  const killed = await startSidecarProcess('', {}, settings);
  await until(
    () => savedRevision(folder.pathOf(FILE)),
    (revision) => revision === 1,
  );
  killed.kill();
  await killed.exited;
  await control.close();
  const sidecar = await startControlled([control.address], { settings: { state: folder.path } });
  expect((await call(sidecar)).status).toBe(200);
});

it('activates new policies on a full disk and keeps the previously saved ones', async () => {
  const control = await startScripted(ONE);
  const folder = stateFolder();
  const settings = {
    // Use a unique pod name: only the sidecar that holds the lock for a name writes control-place, and other tests run
    // concurrently.
    pod: crypto.randomUUID(),
    state: `${folder.path}/state`,
    control: { addresses: [control.address], isEncrypted: false },
  };
  const sidecar = await startSidecarProcess('', {}, settings, { disk: { path: folder.path, bytes: 65_536 } });
  onTestFinished(async () => void (await sidecar.close()));
  // The state folder as seen from the process's mount namespace.
  const state = `/proc/${sidecar.pid}/root${folder.path}/state`;
  const revisionThere = (): number => savedRevision(`${state}/${FILE}`);
  await until(revisionThere, (revision) => revision === 1);
  control.send([LARGE]);
  await until(sidecar.readiness, (said) => said.includes('Revision 2 is active.'));
  control.send([]);
  await until(revisionThere, (revision) => revision === 3);
  expect(readdirSync(state)).toEqual(['control-holder', 'control-place', FILE, 'control.lock']);
});

it('saved files are readable only by their owner', async () => {
  const folder = await followed((await startScripted(ONE)).address);
  expect(statSync(folder.pathOf(FILE)).mode & 0o777).toBe(0o600);
});

describe('an unusable saved policies file', () => {
  const HEAD = '{"format":1,"lineage":"registry","revision":7,"files":[],"digest":';
  it.each([
    ['an empty file', ''],
    ['unrelated content', 'hello\n'],
    ['a newer format', '{"format":2}\n'],
    ['a truncated file', `${HEAD}"0"}\n{"kind":`],
    ['no registry id', HEAD.replace('"registry"', '7')],
    [
      'an unknown policy kind',
      `${HEAD}"${digestOf(['{"kind":"FromTheFuture"}'])}"}\n{"kind":"FromTheFuture"}\n`,
    ],
  ])('is ignored, logged once and replaced: %s', async (_, text) => {
    const folder = stateFolder({ [FILE]: text });
    const control = await startScripted(ONE);
    const { log, warnings } = listen();
    const sidecar = await startControlled([control.address], { settings: { state: folder.path }, log });
    expect((await call(sidecar)).status).toBe(200);
    expect(warnings).toEqual(['failed to load saved policies: ignoring them']);
    expect(control.hellos.map(({ revision }) => Number(revision))).toEqual([0]);
    await until(
      () => savedRevision(folder.pathOf(FILE)),
      (revision) => revision === 1,
    );
  });
});

it('an unwritable state folder is logged once and has no other effect', async () => {
  const folder = stateFolder({ file: '' });
  const control = await startScripted(ONE);
  const { log, warnings } = listen();
  const settings = { state: `${folder.pathOf('file')}/state` };
  const sidecar = await startControlled([control.address], { settings, log });
  await control.publish(NONE);
  await until(
    () => call(sidecar),
    ({ status }) => status === 403,
  );
  await sidecar.close();
  expect(warnings).toEqual(['failed to save policies for the next start']);
});
