// etcd loses all writes since a backup and is restored with the manual's commands. Uses a real etcd, replica processes
// and sidecars that never restart, checked against the provider's meter.

import { dirname } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { type Placeholders, type Section, scriptOf } from '../../../e2e/manual.ts';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import { FLYBALL, flyball, type Running, startFlyball } from '../../cli/flyball.ts';
import { createFolder } from '../../folder.ts';
import { startControlled } from '../../sidecar/control/controlled.ts';
import { type Governed, policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { type Etcd, startEtcd } from '../store/etcd.ts';

const LIMIT = 200;
const BUDGET = `{name: all, unit: Requests, budget: {limit: ${LIMIT}, period: Total}}`;

/** Each distinct rate produces a new revision. */
const policy = (rate: number): string =>
  policyOf([BUDGET, `{name: own, per: [pod], unit: Requests, rates: [{limit: ${rate}, window: 1s}]}`]);

/** One replica, and two sidecars with a provider each. */
class World {
  readonly folder = createFolder({ 'policy.yaml': policy(1_000) });
  readonly sidecars: Governed[] = [];
  readonly etcd: Etcd;
  readonly #address: string;
  #replica: Running | undefined;

  constructor(etcd: Etcd, port: number) {
    this.etcd = etcd;
    this.#address = `127.0.0.1:${port}`;
  }

  async startReplica(): Promise<void> {
    const places = [
      '--etcd',
      this.etcd.url.origin,
      '--listen',
      this.#address,
      '--health',
      '127.0.0.1:0',
      '--confirmation',
      'none',
    ];
    this.#replica = startFlyball(['control', '--policies', this.folder.pathOf('policy.yaml'), ...places]);
    await this.#replica.said('listening');
  }

  async stopReplica(signal: NodeJS.Signals): Promise<void> {
    this.#replica?.process.kill(signal);
    await this.#replica?.finished;
  }

  async addSidecar(pod: string): Promise<void> {
    this.sidecars.push(await startControlled([this.#address], { workload: { pod } }));
  }

  /** Resolves once all sidecars have this revision, or a higher one. */
  async revision(least: number): Promise<void> {
    const read = async (sidecar: Governed): Promise<number> =>
      Number(/^flyball_policy_revision\S* (\S+)/m.exec(await sidecar.metrics())?.[1]);
    const lowest = async (): Promise<number> => Math.min(...(await Promise.all(this.sidecars.map(read))));
    // After an outage sidecars connect again with a backoff.
    await expect.poll(lowest, { timeout: 180_000, interval: 200 }).toBeGreaterThanOrEqual(least);
  }

  /** Calls that have reached the providers. */
  get metered(): number {
    return this.sidecars.reduce((sum, { provider }) => sum + provider.meter.report().total.calls, 0);
  }

  /** The sidecars take turns calling until `upTo` calls are metered or the budget denies all of them. */
  async spend(upTo: number): Promise<void> {
    const denied = new Set<Governed>();
    const round = async (): Promise<unknown> => {
      const answers = [];
      for (const sidecar of this.sidecars) {
        if (this.metered >= upTo) break;
        const response = await fetch(`${sidecar.openaiBaseUrl}/chat/completions`, REQUEST);
        const body = await response.text();
        if (response.ok) denied.clear();
        else if (body.includes('BUDGET')) denied.add(sidecar);
        answers.push(body.slice(0, 300));
      }
      return { metered: this.metered, answers };
    };
    const isOver = (): boolean => this.metered >= upTo || denied.size === this.sidecars.length;
    while (!isOver()) {
      const before = this.metered;
      await until(round, () => isOver() || this.metered > before);
    }
  }

  /** Runs a section of the manual; resolves to what it prints. */
  async follow(section: Section, more: Placeholders = {}): Promise<string> {
    const script = scriptOf(section, { ETCD_URL: this.etcd.url.origin, ...more });
    const { code, out, err } = await flyball(['-ec', script], {
      file: 'sh',
      cwd: this.folder.path,
      env: { PATH: `${dirname(FLYBALL)}:${process.env.PATH}` },
    });
    expect(err).toBe('');
    expect(code).toBe(0);
    return out;
  }
}

const REQUEST = {
  method: 'POST',
  headers: { 'content-type': 'application/json' },
  body: JSON.stringify({ model: 'gpt-4o-mini', max_tokens: 1, messages: [{ role: 'user', content: 'hi' }] }),
};

/**
 * Makes 100 calls with a backup after the first `calls`, and advances the sidecars' counters beyond those in the
 * backup.
 */
async function loseSince(calls: number, save: (world: World) => unknown): Promise<World> {
  const [etcd, port] = await Promise.all([startEtcd(), findFreePort()]);
  const world = new World(etcd, port);
  onTestFinished(async () => {
    await world.stopReplica('SIGKILL');
    await etcd.stop();
    world.folder.remove();
  });
  await world.startReplica();
  await Promise.all(['a', 'b'].map((pod) => world.addSidecar(pod)));
  await world.revision(1);
  await world.spend(calls);
  await save(world);
  for (const revision of [2, 3, 4]) {
    world.folder.write('policy.yaml', policy(1_000 + revision));
    await world.revision(revision);
  }
  await world.stopReplica('SIGTERM');
  await world.startReplica();
  await world.spend(100);
  await world.stopReplica('SIGKILL');
  await etcd.kill();
  return world;
}

async function expectToGoOn(world: World): Promise<void> {
  await world.startReplica();
  await world.revision(5);
  await world.spend(2 * LIMIT);
  expect(world.metered).toBeLessThanOrEqual(LIMIT);
  expect(world.metered).toBeGreaterThan(110);
  const verified = await flyball(['audit', 'verify', '--etcd', world.etcd.url.origin]);
  expect(verified).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^with 1 gap, otherwise intact: 3 entries/),
  });
  expect(verified.out).toMatch(
    /gap at entry 2: .* changes from \S+ to \S+ are not recorded; \d+% of each budget/,
  );
}

/** Declares exactly this many calls as spent, with no margin. */
const stating = (calls: number) => ({ '--spent-percent 5': `--spent-percent ${(100 * calls) / LIMIT}` });

it('resumes from a backup in an empty etcd, within the budget', { timeout: 600_000 }, async () => {
  const world = await loseSince(40, (running) =>
    running.follow('docs/kubernetes/backup.md#back-up-your-own-etcd'),
  );
  await world.etcd.restart({ wiped: true });
  await world.follow('docs/kubernetes/backup.md#restore-into-your-own-etcd', stating(60));
  await expectToGoOn(world);
});

it('resumes from a snapshot of etcd, within the budget', { timeout: 600_000 }, async () => {
  let taken = '';
  const world = await loseSince(0, ({ etcd }) => {
    taken = new Date().toISOString();
    etcd.snapshot();
  });
  await world.etcd.restart({ restored: true });
  await world.follow('docs/kubernetes/backup.md#restore-an-etcd-snapshot', {
    SNAPSHOT_TIME: taken,
    ...stating(100),
  });
  await expectToGoOn(world);
});

it('a backup of an emptied etcd does not overwrite an earlier backup', async () => {
  const folder = createFolder({ 'policy.yaml': policy(1_000) });
  onTestFinished(() => folder.remove());
  const saveNew = async (): Promise<readonly (number | null)[]> => {
    const etcd = await startEtcd();
    onTestFinished(() => etcd.stop());
    const at = ['--etcd', etcd.url.origin];
    const places = [...at, '--listen', '127.0.0.1:0', '--health', '127.0.0.1:0'];
    const replica = startFlyball(['control', '--policies', folder.pathOf('policy.yaml'), ...places]);
    onTestFinished(() => replica.stop('SIGKILL'));
    const saveTo = (file: string) => flyball(['backup', 'save', folder.pathOf(file), ...at]);
    await expect.poll(async () => (await saveTo(`${etcd.url.port}`)).code, { timeout: 120_000 }).toBe(0);
    return [(await saveTo('nightly')).code, (await saveTo('nightly')).code];
  };
  expect(await saveNew()).toEqual([0, 0]);
  expect(await saveNew()).toEqual([125, 125]);
});
