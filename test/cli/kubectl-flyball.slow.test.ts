// The plugin as kubectl starts it, with a real replica behind a kubectl that forwards to it.

import { readFileSync, rmSync, symlinkSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { ControlPlaneView } from '../../cli/top/control-plane-view.ts';
import { createFolder, type Folder } from '../folder.ts';
import { ControlWorld, type WorldReplica } from '../operator/control-world.ts';
import { EVER } from '../operator/history/sample-sums.ts';
import { call, startControlled } from '../sidecar/control/controlled.ts';
import { policyOf } from '../sidecar/governed.ts';
import { until } from '../sidecar/until.ts';
import { type Finished, type Running, startFlyball } from './flyball.ts';
import { createKubectl } from './kubectl.ts';

const PLUGIN = fileURLToPath(new URL('../../bin/kubectl-flyball', import.meta.url));

const world = new ControlWorld();
let replica: WorldReplica;
let kubectl: Folder;
beforeAll(async () => {
  replica = await world.start(policyOf(['{name: calls, unit: Requests, rates: [{limit: 5, window: 1m}]}']));
  await until(
    () => replica.view(),
    ({ policies }) => policies !== undefined,
  );
  kubectl = createKubectl(replica.healthPort);
});
afterAll(async () => {
  await world.close();
  kubectl.remove();
});

function start(words: readonly string[], path = `${kubectl.path}:${process.env.PATH}`): Running {
  return startFlyball(words, { file: PLUGIN, env: { PATH: path } });
}

function run(...words: readonly string[]): Promise<Finished> {
  return start(words).finished;
}

/** Whether the last port-forward is still running. */
function isForwarding(): boolean {
  try {
    return process.kill(Number(readFileSync(kubectl.pathOf('forwarding'), 'utf8')), 0);
  } catch {
    return false;
  }
}

describe('kubectl flyball', () => {
  it('lists its commands under the name that it was invoked with', async () => {
    const { code, out } = await run('--help');
    expect(code).toBe(0);
    for (const name of ['doctor', 'top', 'explain', 'inject', 'upgrade', 'audit'])
      expect(out).toMatch(new RegExp(`^  ${name}\\s`, 'm'));
    expect((await run('upgrade', '--help')).out).toMatch(
      /^Usage: kubectl flyball upgrade .*-n, --namespace/s,
    );
  });

  it('shows the limits from all operators and cleans up its port-forward', async () => {
    const { code, out, err } = await run('top', '--json');
    expect([code, err]).toEqual([0, '']);
    expect((JSON.parse(out) as ControlPlaneView).replicas).toMatchObject([
      { name: replica.name, answers: true },
    ]);
    await until(
      async () => isForwarding(),
      (forwards) => !forwards,
    );
  });

  it('reads the audit log from an operator and verifies an export offline', async () => {
    expect((await run('audit', 'list')).out).toMatch(/tester {2}added {2}RateLimitPolicy\/default\/test$/m);
    const sound = await run('audit', 'verify');
    expect(sound).toMatchObject({ code: 0, out: expect.stringMatching(/^unbroken: 1 entry;/) });
    kubectl.write('audit.jsonl', (await run('audit', 'list', '--json')).out);
    expect(await run('audit', 'verify', '--from', kubectl.pathOf('audit.jsonl'))).toEqual(sound);
  });

  it('shows who spent what in one namespace, or in all', async () => {
    for (const tenant of ['team-a', 'team-b']) {
      const governed = await startControlled([replica.address], {
        workload: { tenant },
        settings: { namespace: tenant },
      });
      await until(
        () => call(governed),
        ({ status }) => status === 200,
      );
    }
    await until(
      () => replica.pageSource.history.query({ ...EVER, by: ['namespace'] }),
      ({ length }) => length === 2,
    );
    const [one, all] = await Promise.all([
      run('usage', '--csv', '-n', 'team-b'),
      run('usage', '--csv', '-A'),
    ]);
    expect(one.out).toMatch(/^agent,calls,.*\r\nagent,1,.*\r\n$/);
    expect(all.out).toMatch(/^namespace,agent,calls,.*\r\n(team-[ab],agent,1,.*\r\n){2}$/);
  });

  it('stops its port-forward when terminated', async () => {
    // Ignore the port-forward of an earlier command.
    rmSync(kubectl.pathOf('forwarding'), { force: true });
    const { process: flyball, finished } = start(['top', '--json']);
    await until(
      async () => isForwarding(),
      (forwards) => forwards,
    );
    flyball.kill('SIGTERM');
    expect((await finished).code).toBe(143);
    await until(
      async () => isForwarding(),
      (forwards) => !forwards,
    );
  });

  it.each([
    [['explain'], 2, 'missing argument POD'],
    [['audit', 'show'], 2, 'audit list or audit verify'],
    [['doctor', 'agents'], 2, 'unexpected argument "agents"'],
    [['usage', '-A', '-n', 'x'], 2, '-n cannot be combined with -A'],
    [['audit', 'list', '-n', 'x'], 2, 'applies to the whole installation'],
    [['explain', 'pod', '-A'], 2, 'applies to one namespace'],
    [['docter'], 2, 'did you mean doctor?'],
    [['upgrade', '--namspace', 'x'], 2, 'did you mean --namespace?'],
  ])('reports an error for %j', async (words, code, said) => {
    const { err, ...finished } = await run(...words);
    expect([finished.code, err]).toEqual([code, expect.stringContaining(said)]);
    expect(err).toMatch(/^kubectl flyball/);
  });

  it('reports an error when kubectl is missing', async () => {
    const tools = createFolder();
    // bin/flyball needs these tools on the PATH.
    for (const tool of ['dirname', 'readlink']) symlinkSync(`/usr/bin/${tool}`, tools.pathOf(tool));
    const { code, err } = await start(['audit', 'list'], tools.path).finished;
    tools.remove();
    expect([code, err]).toEqual([125, expect.stringContaining('kubectl: command not found')]);
  });
});
