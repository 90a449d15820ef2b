// A sidecar that gets its labels from a control plane with real owners.

import { describe, expect, it, onTestFinished } from 'vitest';
import type { LabelSet } from '../../../core/policy/value/selector.ts';
import { digestOfLabels } from '../../../lib/wire/pod-labels.ts';
import { createFolder } from '../../folder.ts';
import { SILENT } from '../../silent-log.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import type { Governed } from '../governed.ts';
import { call, startControlled, startScripted } from './controlled.ts';
import type { ScriptedControl } from './scripted-control.ts';

useVirtualTime();

const NAMESPACE = { 'kubernetes.io/metadata.name': 'default' };

/** Returns a policy that selects the pods that have a label with the policy's name. */
const policyFor = (name: string, spec: string): string =>
  `apiVersion: flyball.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: ${name}}\n` +
  `spec: {selector: {matchExpressions: [{key: ${name}, operator: Exists}]}, ${spec}}\n`;

/** Returns a limit that holds a call for longer than the test runs. */
const slowly = (per: string): string =>
  `limits: [{name: l, per: [${per}], unit: Requests, rates: [{limit: 1, window: 59s, strict: true}], onLimit: {maxWait: 60s}}]`;

const POLICIES = [
  policyFor('stopped', 'stops: [{allCalls: true}]'),
  policyFor('shared', slowly('agent')),
  policyFor('local', slowly('pod')),
  policyFor('once', 'limits: [{name: l, unit: Requests, rates: [{limit: 1, window: 744h}]}]'),
].join('---\n');

/** Sends labels, and resolves to the digest of the reply. */
async function send(control: ScriptedControl, version: bigint, labels: LabelSet, ofNamespace = version) {
  const { length } = control.appliedLabels;
  control.sendLabels({ pod: { labels, version }, namespace: { labels: NAMESPACE, version: ofNamespace } });
  await idle();
  const digest = control.appliedLabels[length]?.digest;
  expect(digest).toBeTruthy();
  return digest;
}

const reasonOf = async (sidecar: Governed) => (await call(sidecar)).headers.get('flyball-reason');

/** Starts a sidecar with these labels, and a call that is held at the owner or in the sidecar. */
async function holdCall(labels: LabelSet) {
  const control = await startScripted(POLICIES);
  const sidecar = await startControlled([control.address]);
  await send(control, 1n, labels);
  // Only the local limit needs draining: at a new owner, the shared rate's bucket starts empty.
  if ('local' in labels) await call(sidecar);
  const held = call(sidecar);
  await idle();
  if ('local' in labels) expect(await sidecar.metrics()).toMatch(/^flyball_held_calls.* 1$/m);
  else expect(control.asks.size).toBeGreaterThan(0);
  return { control, held };
}

describe('labels from the control plane', () => {
  it("replace the sidecar's own labels, and are active once acknowledged", async () => {
    const control = await startScripted(POLICIES);
    const sidecar = await startControlled([control.address], {
      settings: { labels: new Map([['stopped', '']]) },
    });
    expect(await reasonOf(sidecar)).toBe('STOPPED');
    expect(await send(control, 1n, {})).toBe(digestOfLabels({ labels: {}, namespaceLabels: NAMESPACE }));
    expect(await reasonOf(sidecar)).toBeNull();
    await send(control, 2n, { stopped: '' });
    expect(await reasonOf(sidecar)).toBe('STOPPED');
  });

  it('determine whether an agent is denied because no policy selects it', async () => {
    const control = await startScripted(policyFor('tools', 'restrictedTools: [rm]'));
    control.sidecarSettings = '{"withoutPolicy": "deny"}';
    const sidecar = await startControlled([control.address]);
    await send(control, 1n, { tools: '' });
    expect(await reasonOf(sidecar)).toBeNull();
    await send(control, 2n, {});
    expect(await reasonOf(sidecar)).toBe('STOPPED');
  });

  it('also apply to policies published later', async () => {
    const control = await startScripted(policyFor('other', 'restrictedTools: [rm]'));
    const sidecar = await startControlled([control.address]);
    await send(control, 1n, { stopped: '' });
    await control.publish(POLICIES);
    await idle();
    expect(control.applied).toHaveLength(2);
    expect(await reasonOf(sidecar)).toBe('STOPPED');
  });

  it('are never rolled back, even by a lagging replica that sends newer namespace labels with older pod labels', async () => {
    const control = await startScripted(POLICIES);
    const sidecar = await startControlled([control.address]);
    const newest = await send(control, 2n ** 60n + 1n, { stopped: '' }, 1n);
    expect(await send(control, 2n ** 60n, {}, 2n)).toBe(newest);
    expect(await reasonOf(sidecar)).toBe('STOPPED');
  });

  it('can place several sidecars under one shared limit, and the usage persists after the label is removed', async () => {
    const control = await startScripted(POLICIES);
    const one = await startControlled([control.address], { workload: { pod: 'one' } });
    const two = await startControlled([control.address], { workload: { pod: 'two' } });
    const statusesUnder = async (version: bigint, labels: LabelSet) => {
      await send(control, version, labels);
      await idle();
      expect(control.appliedLabels).toHaveLength(2 * Number(version));
      return [(await call(one)).status, (await call(two)).status];
    };
    expect(await statusesUnder(1n, { once: '' })).toEqual([200, 429]);
    expect(await statusesUnder(2n, {})).toEqual([200, 200]);
    expect(await statusesUnder(3n, { once: '' })).toEqual([429, 429]);
  });

  it.each(['shared', 'local'])(
    'can cause a call to be stopped while a %s limit holds it',
    async (limit) => {
      const { control, held } = await holdCall({ [limit]: '' });
      await send(control, 2n, { [limit]: '', stopped: '' });
      expect((await held).headers.get('flyball-reason')).toBe('STOPPED');
    },
    50_000,
  );

  it.each(['shared', 'local'])(
    'release a held call when the %s limit that holds it no longer applies',
    async (limit) => {
      const { control, held } = await holdCall({ [limit]: '' });
      await send(control, 2n, {});
      expect((await held).status).toBe(200);
    },
    50_000,
  );

  it('are rejected if they are incomplete, and the control stream is closed', async () => {
    const control = await startScripted(POLICIES);
    const sidecar = await startControlled([control.address]);
    await send(control, 1n, { stopped: '' });
    control.sendLabels({ pod: { labels: {}, version: 2n } });
    await settled();
    expect(control.hellos).toHaveLength(2);
    expect(await reasonOf(sidecar)).toBe('STOPPED');
  });
});

describe('a sidecar that restarts', () => {
  async function stopAndEnd() {
    const folder = createFolder();
    onTestFinished(() => folder.remove());
    const settings = { podState: folder.path };
    const control = await startScripted(POLICIES);
    const first = await startControlled([control.address], { settings });
    await send(control, 7n, { stopped: '' });
    await first.sidecar.close();
    return { control, folder, settings };
  }

  it('uses its saved labels during an outage', async () => {
    const { control, settings } = await stopAndEnd();
    const { address } = control;
    await control.close();
    expect(await reasonOf(await startControlled([address], { settings }))).toBe('STOPPED');
  });

  it('ignores labels older than its saved ones', async () => {
    const { control, settings } = await stopAndEnd();
    const sidecar = await startControlled([control.address], { settings });
    await settled();
    expect(control.hellos).toHaveLength(2);
    await send(control, 6n, {});
    expect(await reasonOf(sidecar)).toBe('STOPPED');
  });

  it.each(['{', '{"format": 2}', '{"format": 1, "pod": {"labels": {"a": 1}, "version": "1"}}'])(
    'logs an invalid labels file, and waits for the control plane: %s',
    async (text) => {
      const { control, folder, settings } = await stopAndEnd();
      folder.write('control-labels.json', text);
      const warnings: string[] = [];
      const log = { ...SILENT, warn: (message: string) => void warnings.push(message) };
      expect(await reasonOf(await startControlled([control.address], { settings, log }))).toBeNull();
      expect(warnings).toContain('failed to load saved labels: ignoring them');
    },
  );
});
