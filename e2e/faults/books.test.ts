// `make e2e-faults ONLY=books`: routine operations on two nodes, under load and while the pods of a Job start and end, checked
// against the provider's meter. It prints the table of docs/kubernetes/production.md#drained-and-lost-nodes. Each test
// builds on the previous ones.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Books, unexplainedOf } from '../books.ts';
import { Installation } from '../installation.ts';
import { BUDGETS, CALLS_PER_S, type Cost, expectBalanced, SPENDER, Spenders } from '../spenders.ts';

/** The provider keeps its meter in memory, so its node is never drained. */
const [STAYING, DRAINED] = ['node1', 'node2'];

const SPENDERS = 2;

/** Five minutes of usage at one cent per call. This is larger than the alternative bound of five calls. */
const MAX_ROUTINE_COST = 5 * 60 * SPENDERS * CALLS_PER_S * 10_000;

/** Matches --spent-percent in the documented restore command. */
const SPENT_PERCENT = 5;

const folder = mkdtempSync(join(tmpdir(), 'flyball-backup-'));
const FILE = { 'flyball.backup': join(folder, 'flyball.backup') };
const table = [
  '| operation | pods of the Job | failed calls | of those, under budgets | written off, of $20,000 | of $20 | of both, really spent | unexplained |',
  '|---|--:|--:|--:|--:|--:|--:|--:|',
];

let flyball: Installation;
let spenders: Spenders;

/** Cordons the nodes while `action` runs. */
async function withCordoned(nodes: readonly string[], action: () => Promise<unknown>): Promise<void> {
  await flyball.kubectl('cordon', ...nodes);
  await action();
  await flyball.kubectl('uncordon', ...nodes);
}

async function untilInstallationReady(): Promise<void> {
  for (const workload of ['statefulset/flyball-etcd', 'deployment/flyball'])
    await flyball.kubectl('rollout', 'status', workload, '-n', 'flyball', '--timeout=3m');
}

// The drained node gets etcd, one operator and one spender.
beforeAll(async () => {
  flyball = await Installation.create('flyball-books', SPENDER, { ...process.env, KUBE_NODES: '2' });
  await withCordoned([DRAINED], () => flyball.kubectl('delete', 'pods', '--all', '-n', 'models'));
  await withCordoned([STAYING], async () => {
    await flyball.install();
    spenders = await Spenders.create(flyball);
    await spenders.scale(1);
  });
  await withCordoned([DRAINED], async () => {
    await flyball.kubectl('delete', 'pod', await spenders.owner(), '-n', 'flyball');
    await untilInstallationReady();
    await spenders.scale(SPENDERS);
  });
}, 900_000);

afterAll(async () => {
  process.stdout.write(`\n${table.join('\n')}\n\n`);
  rmSync(folder, { recursive: true });
  await flyball?.cluster.stop();
});

const writtenOffOf = (books: Books): number => books.writtenOffForSidecars + books.writtenOffOtherwise;

/** The part of the write-offs that the provider actually billed. */
const reallySpentOf = (books: Books): number =>
  books.metered + writtenOffOf(books) + unexplainedOf(books) - books.used;

function addRow(
  operation: string,
  pods: number,
  { large, small, failedCalls, failedUnderBudgets }: Cost,
): void {
  const amounts = [
    writtenOffOf(large),
    writtenOffOf(small),
    reallySpentOf(large) + reallySpentOf(small),
    Math.abs(unexplainedOf(large)) + Math.abs(unexplainedOf(small)),
  ];
  const dollars = amounts.map((micros) => (micros === 0 ? '0' : `$${(micros / 1e6).toFixed(2)}`));
  table.push(`| ${[operation, pods, failedCalls, failedUnderBudgets, ...dollars].join(' | ')} |`);
}

/** Runs an operation under load. Fails if a limit was exceeded, or if the books do not balance afterwards. */
async function measure(name: string, operation: () => Promise<unknown>): Promise<Cost> {
  let pods = 0;
  const cost = await spenders.during(async () => {
    pods = await spenders.amongJobs(() => operation().then(untilInstallationReady));
  });
  addRow(name, pods, cost);
  expectBalanced(cost);
  return cost;
}

async function drain(): Promise<void> {
  const flags = ['--ignore-daemonsets', '--delete-emptydir-data', '--timeout=5m'];
  // The pause lets `kubectl logs` attach before the pod ends.
  const drained = pause(5_000).then(() => flyball.kubectl('drain', DRAINED, ...flags));
  await Promise.all([spenders.followPodsOn(DRAINED), drained]);
}

/** etcd stays down until the operators' leases expire, as when its volume moves. */
function restartEtcd(): Promise<void> {
  return withCordoned([STAYING], async () => {
    await flyball.kubectl('delete', 'pod', 'flyball-etcd-0', '-n', 'flyball');
    await pause(12_000);
  });
}

async function killOwner(): Promise<void> {
  const owner = await spenders.owner();
  const field = (name: string): Promise<string> =>
    flyball.kubectl(
      'get',
      'pod',
      owner,
      '-n',
      'flyball',
      '-o',
      `jsonpath={.status.containerStatuses[0].${name}}`,
    );
  const id = await field('containerID');
  await flyball.cluster.onNode(`ctr -n k8s.io task kill -s KILL ${id.replace('containerd://', '')}`);
  await expect.poll(() => field('containerID'), { timeout: 120_000 }).not.toBe(id);
}

function rollBack(): Promise<string> {
  return flyball.cluster.run('helm', ['rollback', 'flyball', '--namespace', 'flyball', '--wait']);
}

describe('budget accounting under faults', { timeout: 600_000 }, () => {
  it.each<readonly [name: string, operation: () => Promise<unknown>]>([
    ['no operation', () => Promise.resolve()],
    ['drain of the node with etcd, an operator and an agent', drain],
    ['restart of etcd', restartEtcd],
    ['SIGKILL of the operator that owns the budgets', killOwner],
    ['`helm upgrade`', () => flyball.install('resources.requests.cpu=90m')],
    ['`helm rollback`', rollBack],
  ])('writes off no share, and at most five minutes of usage after: %s', async (name, operation) => {
    const { large, small } = await measure(name, operation);
    expect([large.writtenOffForSidecars, small.writtenOffForSidecars]).toEqual([0, 0]);
    expect(Math.max(large.writtenOffOtherwise, small.writtenOffOtherwise)).toBeLessThanOrEqual(
      MAX_ROUTINE_COST,
    );
  });

  it('a restore writes off only the --spent-percent amount and preserves a stop issued after the backup', async () => {
    const stop = ['-n', 'bank', '--tool', 'send_money'];
    const { large } = await measure(`restore with \`--spent-percent ${SPENT_PERCENT}\``, async () => {
      await flyball.follow('docs/kubernetes/backup.md#save-a-backup', FILE);
      await flyball.kubectl('flyball', 'stop', ...stop, '--reason', 'incident 42');
      await flyball.follow('docs/kubernetes/backup.md#begin-with-an-empty-etcd', { MEMBERS: '1' });
      await flyball.follow('docs/kubernetes/backup.md#restore-a-backup', FILE);
    });
    expect(writtenOffOf(large)).toBeLessThanOrEqual((BUDGETS.large * SPENT_PERCENT) / 100 + MAX_ROUTINE_COST);
    expect(await flyball.kubectl('flyball', 'stops', '--history')).toMatch(/stop \(recovered .*incident 42/);
    expect(await flyball.kubectl('flyball', 'resume', ...stop)).toContain('lifted the stop on');
  });

  it('the small budget is exhausted without being exceeded', async () => {
    expectBalanced(await spenders.exhaustSmallBudget());
  });
});
