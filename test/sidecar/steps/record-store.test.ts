import { hash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { DAY_MS } from '../../../core/common/time-units.ts';
import { createClock } from '../../../lib/runtime/clock.ts';
import { RecordStore } from '../../../sidecar/steps/record-store.ts';
import { SILENT } from '../../silent-log.ts';
import { temporaryFolder } from '../../temporary-folder.ts';

const clock = createClock();

function open(folder: string | undefined, daysLater = 0): RecordStore {
  return new RecordStore(folder, { wallMs: () => clock.wallMs() + daysLater * DAY_MS }, SILENT);
}

function filesOf(folder: string): string[] {
  return readdirSync(folder).map((name) => join(folder, name));
}

describe('a secret record', () => {
  const SECRET = { isSecret: true };
  const readAll = (folder: string): string =>
    filesOf(folder)
      .map((file) => readFileSync(file, 'utf8'))
      .join();

  it('is encrypted on disk, and opens with its key in another process and at another replica', () => {
    const folder = temporaryFolder();
    open(folder).set('notice-id', 'rm -rf /payroll', { ...SECRET, user: 'ann' });
    expect(JSON.parse(readAll(folder))).toEqual({
      owner: expect.any(String),
      format: 2,
      sealed: expect.any(String),
    });
    expect(atob(JSON.parse(readAll(folder)).sealed)).not.toContain('payroll');
    const [restarted, peer] = [open(folder), open(undefined)];
    restarted.share(() => undefined);
    for (const copy of [...restarted.ids].flatMap((id) => restarted.copyOf(id) ?? [])) peer.acceptCopy(copy);
    expect([restarted, peer].map((each) => each.get('notice-id', SECRET))).toEqual([
      'rm -rf /payroll',
      'rm -rf /payroll',
    ]);
  });

  it('is absent if its file is damaged', () => {
    const folder = temporaryFolder();
    open(folder).set('a', 'arguments', SECRET);
    for (const file of filesOf(folder))
      writeFileSync(file, readAll(folder).replace('"sealed":"', '"sealed":"AAAA'));
    expect(open(folder).get('a', SECRET)).toBeUndefined();
  });

  it('that an earlier release saved unencrypted opens, and is then encrypted', () => {
    const folder = temporaryFolder();
    writeFileSync(join(folder, `${hash('sha256', 'a')}.json`), '{"format":1,"record":"payroll"}');
    expect(open(folder).get('a', SECRET)).toBe('payroll');
    expect(readAll(folder)).not.toContain('payroll');
    expect(open(folder).get('a', SECRET)).toBe('payroll');
  });
});

describe('a record', () => {
  it('that is unused for 30 days is deleted without a restart', () => {
    const folder = temporaryFolder();
    let wallMs = clock.wallMs();
    const store = new RecordStore(folder, { wallMs: () => wallMs }, SILENT);
    store.set('old', 1);
    wallMs += 31 * DAY_MS;
    store.get('other');
    expect(filesOf(folder)).toEqual([]);
  });

  it('is kept in full in memory, and saved for other processes in an owner-only file', () => {
    const folder = temporaryFolder();
    const [first, other] = [open(folder), open(folder)];
    first.set('a', 'whole', { stored: 'stored' });
    expect([first.get('a'), other.get('a')]).toEqual(['whole', 'stored']);
    expect(filesOf(folder).map((file) => statSync(file).mode & 0o777)).toEqual([0o600]);
  });

  it('written by another process is detected within a second, even by an empty store', () => {
    const folder = temporaryFolder();
    let wallMs = clock.wallMs();
    const store = new RecordStore(folder, { wallMs: () => wallMs }, SILENT);
    expect(store.isEmpty).toBe(true);
    open(folder).set('a', 1);
    expect(store.isEmpty).toBe(true);
    wallMs += 1_000;
    expect(store.isEmpty).toBe(false);
  });

  it('is not replaced by the older version on disk if saving it failed', () => {
    const folder = temporaryFolder();
    const store = open(folder);
    store.set('a', 1);
    // Occupy the temporary file's name, so that the next write fails.
    for (const file of filesOf(folder)) mkdirSync(`${file}.${process.pid}`);
    store.set('a', 2);
    store.reload('a');
    expect(store.get('a')).toBe(2);
  });

  it('is deleted 30 days after its last use', () => {
    const folder = temporaryFolder();
    open(folder).set('a', 1);
    expect([29, 58, 89].map((days) => open(folder, days).get('a'))).toEqual([1, 1, undefined]);
  });

  it('evicts older records, in memory and on disk, when the store reaches 16 MiB', () => {
    const folder = temporaryFolder();
    const stores = [open(undefined), open(folder)];
    for (let key = 0; key < 40; key++)
      for (const store of stores) store.set(String(key), 'x'.repeat(1_000_000));
    expect(filesOf(folder).length).toBeLessThanOrEqual(16);
    for (const store of stores)
      expect([typeof store.get('0'), typeof store.get('39')]).toEqual(['undefined', 'string']);
  });

  it('is dropped if its file is corrupt', () => {
    const folder = temporaryFolder();
    open(folder).set('a', 1);
    for (const file of filesOf(folder)) writeFileSync(file, '{"format":1,"rec');
    expect(open(folder).get('a')).toBeUndefined();
  });

  it('leaves no file behind if it cannot be written', () => {
    const folder = temporaryFolder();
    open(folder).set('a', 1);
    const files = filesOf(folder);
    for (const file of files) {
      rmSync(file);
      mkdirSync(file);
    }
    open(folder).set('a', 2);
    expect(filesOf(folder)).toEqual(files);
  });

  it('stays in memory, with one warning, if the folder cannot be written', () => {
    const file = join(temporaryFolder(), 'file');
    writeFileSync(file, '');
    const warnings: string[] = [];
    const store = new RecordStore(file, clock, { warn: (text) => warnings.push(text) });
    store.set('a', 1);
    expect([store.get('a'), warnings.length]).toEqual([1, 1]);
  });
});

it("one user's records evict no other user's, in memory or on disk", () => {
  const folder = temporaryFolder();
  open(folder).set('before the restart', 1, { user: 'ann' });
  const store = open(folder);
  store.set('after it', 2, { user: 'ann' });
  for (let at = 0; at < 40; at++) store.set(`of ben ${at}`, 'x'.repeat(900_000), { user: 'ben' });
  expect([store.get('of ben 0'), typeof store.get('of ben 39')]).toEqual([undefined, 'string']);
  expect([open(folder).get('before the restart'), open(folder).get('after it')]).toEqual([1, 2]);
  rmSync(folder, { recursive: true });
  expect(store.get('after it')).toBe(2);
});
