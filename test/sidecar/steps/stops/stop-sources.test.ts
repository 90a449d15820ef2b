import { expect, it, onTestFinished } from 'vitest';
import type { Stop } from '../../../../core/policy/stop-rule.ts';
import { toQuarantineAction } from '../../../../core/runaways/quarantine.ts';
import { createClock } from '../../../../lib/runtime/clock.ts';
import { createLifecycle } from '../../../../lib/runtime/lifecycle.ts';
import { StopFile } from '../../../../sidecar/steps/stops/stop-file.ts';
import { StopSources } from '../../../../sidecar/steps/stops/stop-sources.ts';
import { actionOf } from '../../../core/stops/actions.ts';
import { createFolder } from '../../../folder.ts';
import { SILENT } from '../../../silent-log.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';
import { WORKLOAD } from '../../defaults.ts';

const stateless = (userFolder?: string) => ({ kind: 'memory', userFolder }) as const;

it('sends one notice for each change to a stop, even for two changes within one second', () => {
  const reported: string[] = [];
  const sources = new StopSources({ setStops: () => undefined }, createClock(), {
    workload: { tenant: 'a', agent: 'coder', agents: undefined, user: undefined, pod: 'p' },
    log: SILENT,
    state: stateless(),
    onEvent: (event) =>
      event.kind === 'stop-changed' && reported.push(event.isLifted ? 'lifted' : event.stop.reason),
  });
  for (const reason of ['first', 'first', 'second'])
    sources.setActions('machine', [actionOf({}, { reason })]);
  sources.setActions('machine', []);
  expect(reported).toEqual(['first', 'second', 'lifted']);
});

const QUARANTINE = { runaway: '0000abcd', policy: 'p', reason: '' };

it('a quarantine ends when lifted, even if it was both saved and lifted between two polls of the stop file', async () => {
  const folder = createFolder();
  onTestFinished(() => folder.remove());
  const clock = new VirtualClock(1_500);
  const held = new Map<string, readonly Stop[]>();
  const parts = { workload: WORKLOAD, log: SILENT, onEvent: () => undefined, state: stateless(folder.path) };
  const sources = new StopSources({ setStops: (...set) => held.set(...set) }, clock, parts, {
    quarantine: () => undefined,
    toResume: () => '',
  });
  sources.quarantine(QUARANTINE);
  expect([...held.values()].flat()).toHaveLength(1);
  const act = toQuarantineAction(QUARANTINE, WORKLOAD.tenant, clock.wallMs());
  for (const kind of ['stop', 'resume'] as const) await new StopFile(folder.path).append({ ...act, kind });
  const lifecycle = createLifecycle(clock);
  await sources.watchMachine(lifecycle);
  await lifecycle.stop(0);
  expect([...held.values()].flat()).toEqual([]);
});

it('a process starts at most 64 quarantines in ten minutes', () => {
  const clock = new VirtualClock(0);
  const sources = new StopSources({ setStops: () => undefined }, clock, {
    workload: WORKLOAD,
    onEvent: () => undefined,
    log: SILENT,
    state: stateless(),
  });
  let begun = 0;
  for (; sources.mayQuarantine && begun < 100; begun += 1) sources.quarantine(QUARANTINE);
  clock.setWall(600_000);
  expect([begun, sources.mayQuarantine]).toEqual([64, true]);
});

it('the web UI of a stateless process writes to the stop file only to lift a saved stop', async () => {
  const folder = createFolder();
  onTestFinished(() => folder.remove());
  const file = new StopFile(folder.path);
  const held = new Map<string, readonly Stop[]>();
  const clock = new VirtualClock(0);
  const parts = { workload: WORKLOAD, log: SILENT, onEvent: () => undefined, state: stateless(folder.path) };
  const sources = new StopSources({ setStops: (...set) => held.set(...set) }, clock, parts);
  const stopped = () => [...held.values()].flat().map(({ target }) => target.agent);
  const [saved, unsaved] = [actionOf({ agent: 'saved' }), actionOf({ agent: 'unsaved' })];
  await file.append(saved);
  await sources.actConfirmed(unsaved);
  expect(stopped().sort()).toEqual(['saved', 'unsaved']);
  for (const act of [unsaved, saved]) await sources.actConfirmed({ ...act, kind: 'resume' });
  expect(stopped()).toEqual([]);
  expect((await file.read()).map(({ kind, target }) => `${kind} ${target.agent}`)).toEqual([
    'stop saved',
    'resume saved',
  ]);
});
