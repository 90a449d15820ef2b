// A sidecar whose state folder or memory is a copy of another sidecar's.

import { cpSync, existsSync, readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { startFlyball } from '../../../cli/flyball.ts';
import { createFolder } from '../../../folder.ts';
import { ControlWorld } from '../../../operator/control-world.ts';
import { SILENT } from '../../../silent-log.ts';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { policyOf } from '../../governed.ts';
import { until } from '../../until.ts';
import { call, startControlled, startScripted } from '../controlled.ts';

useVirtualTime();

const BUDGET = policyOf([
  '{name: calls, unit: Requests, budget: {limit: 200, period: Month}, onLimit: {action: Deny}}',
]);
const UNREACHABLE = '127.0.0.1:1';

const tokenOf = (uid: string): string =>
  `e30.${Buffer.from(JSON.stringify({ 'kubernetes.io': { pod: { uid } } })).toString('base64url')}.x`;

function createTokens() {
  const folder = createFolder({ one: tokenOf('one'), two: tokenOf('two') });
  onTestFinished(() => folder.remove());
  return folder;
}

it.each([
  ['the same pod', 'one', 'one', true],
  ['another pod', 'one', 'two', false],
  ['a copied folder outside Kubernetes', undefined, undefined, false],
])(
  'whether a sidecar in %s spends the saved share',
  { timeout: 60_000 },
  async (_, first, second, isSpent) => {
    const folder = createTokens();
    const settingsOf = (state: string, token: string | undefined) => ({
      podState: folder.pathOf(state),
      controlToken: token && folder.pathOf(token),
    });
    const world = new ControlWorld();
    onTestFinished(() => world.close());
    const replica = await world.start(BUDGET);
    const original = await startControlled([replica.address], { settings: settingsOf('state', first) });
    const shares = folder.pathOf('state/control-parts.json');
    await until(
      () => call(original).then(() => (existsSync(shares) ? readFileSync(shares, 'utf8') : '')),
      (text) => /"level":[1-9]/.test(text),
    );
    await idle();
    expect(existsSync(folder.pathOf('state/control-policies.jsonl'))).toBe(true);
    // The sidecar may rename a temporary file during the copy.
    const filter = (path: string): boolean => !path.endsWith('.new');
    cpSync(folder.pathOf('state'), folder.pathOf('copy'), { recursive: true, filter });

    const warnings: string[] = [];
    const log = { ...SILENT, warn: (message: string) => void warnings.push(message) };
    const copy = await startControlled([UNREACHABLE], { settings: settingsOf('copy', second), log });
    expect((await call(copy)).headers.get('flyball-reason')).toBe(isSpent ? null : 'OWNER_MISSING');
    expect(warnings.some((message) => message.includes('is a copy'))).toBe(!isSpent);
  },
);

it('a sidecar exits when its token names another pod', { timeout: 60_000 }, async () => {
  const folder = createTokens();
  const control = await startScripted(BUDGET);
  const flags = ['--control', `http://${control.address}`, '--control-token', folder.pathOf('one')];
  const serving = startFlyball(['serve', '--port', '0', '--health-port', '0', ...flags], {
    env: { FLYBALL_POD_STATE: folder.pathOf('state') },
  });
  onTestFinished(() => serving.stop('SIGKILL'));
  await serving.said('listening on');
  folder.write('one', tokenOf('two'));
  expect(await serving.finished).toMatchObject({
    code: 125,
    err: expect.stringContaining('restored from a snapshot'),
  });
});
