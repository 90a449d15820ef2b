import { randomBytes } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { readPages, toPage } from '../../../core/budgets/history-page.ts';
import { toIncidents } from '../../../core/budgets/incident.ts';
import type { WriteOffCause } from '../../../core/budgets/write-off.ts';
import { toActionRows } from '../../../core/page/activity.ts';
import type { NamespaceScope } from '../../../core/page/viewer-context.ts';
import { writeOffOf } from './write-offs.ts';

const at = (cause: WriteOffCause, ...seconds: number[]) =>
  seconds.map((second) => writeOffOf(`${second}`, { cause, atMs: second * 1_000 }));

it.each([
  ['a crash, with two new owners whose clocks differ', at('owner-change', 10, 8, 40), ['10 8 40']],
  ['two crashes', at('owner-change', 0, 1, 100), ['0 1', '100']],
  ['a restore and its later remainder', at('restore', 0, 130), ['0 130']],
  ['a lost node, then another sidecar', at('sidecar-lost', 0, 10, 25, 60), ['0 10 25', '60']],
  ['a clock that was set back', at('owner-change', 500, 0), ['500', '0']],
  [
    'a sidecar that is lost during a crash',
    [...at('owner-change', 0), ...at('sidecar-lost', 1), ...at('owner-change', 2)],
    ['0 2', '1'],
  ],
])('groups the write-offs of %s', (_, writeOffs, expected) => {
  expect(toIncidents(writeOffs).map((rows) => rows.map(({ act }) => act.id).join(' '))).toEqual(expected);
});

it('an incident ends even if sidecars keep being lost, and deleting it does not regroup the others', () => {
  const incidents = toIncidents(at('sidecar-lost', ...Array.from({ length: 63 }, (_, step) => 10 * step)));
  expect(incidents.map(({ length }) => length)).toEqual([21, 21, 21]);
  for (const deleted of incidents) {
    const others = incidents.filter((each) => each !== deleted);
    expect(toIncidents(others.flat())).toEqual(others);
  }
});

it('the web UI shows one row for each budget of an incident, with only the keys that the viewer may see', () => {
  const budgets = [writeOffOf('a'), writeOffOf('b'), writeOffOf('c', { namespace: 'secret' })].map((row) => ({
    ...row,
    incident: 'crash',
  }));
  const shownTo = (reads: NamespaceScope, agent?: string) =>
    toActionRows(
      { budgets, stops: [], answers: [], policies: [] },
      { reads, acts: reads, shown: reads, wallMs: 0, timeZone: 'UTC', toId: String },
      { offset: 0, count: 9, ...(agent !== undefined && { agent: { namespace: 'team', name: agent } }) },
    ).rows.map(({ what }) => what);
  expect(shownTo('all')).toHaveLength(2);
  expect(shownTo(new Set(['team']))).toEqual(['wrote off $0.02 from the budget for 2 keys']);
  expect(shownTo('all', 'b')).toEqual(['wrote off $0.01 from the budget for b']);
});

it.each([
  ['ASCII', 'base64'],
  ['other', 'utf16le'],
] as const)('every page of a history with long, random %s keys fits an AdminRequest', async (_, encoding) => {
  const records = Array.from({ length: 2_000 }, (_, id) =>
    writeOffOf(`${id}`, { agent: randomBytes(600).toString(encoding) }),
  );
  const sizes: number[] = [];
  const read = await readPages(async (page) => {
    const part = toPage(records, page);
    sizes.push(gzipSync(JSON.stringify(part)).toString('base64').length);
    return part;
  });
  expect(read).toEqual(records);
  expect(Math.max(...sizes)).toBeLessThan(2 ** 20);
  expect(sizes.reduce((sum, size) => sum + size)).toBeGreaterThan(2 ** 20);
});

it('reads the history once from a server that ignores pages', async () => {
  const records = Array.from({ length: 100 }, (_, id) => writeOffOf(`${id}`));
  expect(await readPages(async () => records)).toEqual(records);
});
