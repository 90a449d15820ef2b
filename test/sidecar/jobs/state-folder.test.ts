// Background responses that one process starts and another fetches. Results are checked against the provider's meter.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { PLAIN } from '../../../cli/command/output-style.ts';
import { describeCorrections, describeOpenJobs } from '../../../cli/history/open-jobs.ts';
import { toUsd } from '../../../core/call/usd.ts';
import { MAX_OPEN_JOBS } from '../../../core/jobs/job.ts';
import { listCorrections, listOpenJobs } from '../../../sidecar/jobs/sqlite-job-store.ts';
import { temporaryFolder } from '../../temporary-folder.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { readUsed } from '../front-ends/http/books.ts';
import { type Governed, policyOf, startGoverned } from '../governed.ts';
import { API_KEY, addJobs, fetchJob, PROMPT, startJob, startSharedProvider } from './jobs.ts';

useVirtualTime();

const BUDGET =
  '{name: all, per: [agent], unit: USD, reserve: Strict, budget: {limit: "1.00", period: Total}}';
const REQUESTS = '{name: calls, unit: Requests, rates: [{limit: 100, window: 1m}]}';

async function createMachine(place: 'shared' | 'own' | 'none' = 'shared') {
  const folder = temporaryFolder();
  const { parts, billed } = await startSharedProvider();
  const leftOpen: string[] = [];
  const start = async (agent: string, limit = BUDGET): Promise<Governed> => {
    const sidecar = await startGoverned({
      policies: policyOf([limit]),
      workload: { agent },
      onEvent: (event) => event.kind === 'jobs-left-open' && leftOpen.push(...event.jobs.map(({ id }) => id)),
      settings: place === 'own' ? { state: folder } : {},
      parts: place === 'shared' ? { ...parts, userFolder: folder } : parts,
    });
    onTestFinished(() => sidecar.close());
    return sidecar;
  };
  return { folder, start, billed, leftOpen };
}

const spendOf = ({ sidecar }: Governed) =>
  sidecar.usage().flatMap(({ agent, spendMicros }) => (spendMicros > 0 ? [[agent, spendMicros]] : []));

const expectCharged = async (sidecar: Governed, micros: number) => {
  await settled();
  expect((await readUsed(sidecar)).all).toBe(micros);
};

it.each(['shared', 'own'] as const)('settles a job after a restart, in a %s state folder', async (place) => {
  const { folder, start, billed, leftOpen } = await createMachine(place);
  const first = await start('a');
  const id = await startJob(first);
  await first.close();
  expect(leftOpen).toEqual([id]);
  const [open] = listOpenJobs(folder);
  const second = await start('a');
  expect(open).toMatchObject({ id, agent: 'a', spendMicros: (await readUsed(second)).all });
  expect(describeOpenJobs(listOpenJobs(folder), PLAIN)).toContain(
    `an estimate of $${toUsd(open?.spendMicros ?? 0)}`,
  );
  const files = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((each) => each.isFile());
  for (const { parentPath, name } of files)
    for (const secret of [API_KEY, PROMPT])
      expect(readFileSync(join(parentPath, name)).includes(secret)).toBe(false);
  await Promise.all([fetchJob(second, id), fetchJob(second, id)]);
  expect(open?.spendMicros).toBeGreaterThan(billed());
  await expectCharged(second, billed());
  expect([spendOf(first), spendOf(second), listOpenJobs(folder)]).toEqual([[], [['a', billed()]], []]);
});

it('settles a job only once when another agent fetches it before the original process releases its reservation', async () => {
  const { start, billed } = await createMachine();
  const [starter, collector] = [await start('a'), await start('b')];
  const id = await startJob(starter);
  await fetchJob(collector, id);
  await idle();
  expect(spendOf(collector).length).toBeGreaterThan(0);
  await fetchJob(starter, id);
  await starter.close();
  expect([spendOf(starter), spendOf(collector)]).toEqual([[], [['a', billed()]]]);
  expect((await readUsed(await start('a'))).all).toBe(billed());
});

it('defers a cost correction to a later run if the run that fetched the job does not enforce the budget', async () => {
  const { folder, start, billed } = await createMachine();
  const starter = await start('a');
  const id = await startJob(starter);
  await starter.close();
  const collector = await start('b', REQUESTS);
  await fetchJob(collector, id);
  await collector.close();
  expect(describeCorrections(listCorrections(folder))).toMatch(
    /^test\/all: a refund of 0.00\d+ USD .* pending/,
  );
  expect((await readUsed(await start('a'))).all).toBe(billed());
});

it('without a state folder, reports at shutdown the estimate that was charged to the budget', async () => {
  const sidecar = await (await createMachine('none')).start('a');
  await startJob(sidecar);
  const { all } = await readUsed(sidecar);
  await sidecar.close();
  expect(sidecar.sidecar.usage()).toMatchObject([{ spendMicros: all, estimatedCalls: 1 }]);
});

it('denies new jobs under a budget while too many jobs are open, until a result is fetched', async () => {
  const { folder, start } = await createMachine();
  const sidecar = await start('a');
  const id = await startJob(sidecar);
  await idle();
  expect(listOpenJobs(folder).length).toBeGreaterThan(0);
  addJobs(folder, MAX_OPEN_JOBS - 1);
  await expect(startJob(sidecar)).rejects.toThrow(
    /^403 .*Too many background responses and batches are open/,
  );
  await fetchJob(sidecar, id);
  await idle();
  expect(spendOf(sidecar).length).toBeGreaterThan(0);
  await startJob(sidecar);
  await expect(startJob(await start('b', REQUESTS))).resolves.toMatch(/^resp_/);
});
