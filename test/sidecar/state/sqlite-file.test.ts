// A SQLite file in a state folder: its transactions, its syncs, and how it is told from a lost one.

import {
  chmodSync,
  copyFileSync,
  cpSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { describe, expect, it, onTestFinished } from 'vitest';
import { LostFile, ManifestEntry } from '../../../lib/state-file/manifest.ts';
import { SqliteFile } from '../../../sidecar/state/sqlite-file.ts';
import { describeForCallers } from '../../../sidecar/state/sqlite-problem.ts';
import { temporaryFolder } from '../../temporary-folder.ts';

const LAYOUT = {
  name: 'notes.db',
  format: 1,
  applicationId: 5,
  schema: 'CREATE TABLE IF NOT EXISTS note (text TEXT NOT NULL) STRICT;',
};

function open(folder: string | undefined, access: 'read' | 'write' = 'write') {
  const file = new SqliteFile(folder, LAYOUT, access);
  onTestFinished(() => file.close());
  const insert = (text: string) => file.run('INSERT INTO note VALUES (?)', text);
  return {
    file,
    insert,
    add: (text: string) => file.inTransaction(() => insert(text)),
    read: () => file.run('SELECT text FROM note').map(({ text }) => text),
  };
}

/** Returns a folder whose closed file has these notes, and the file's path. */
function folderWith(...notes: string[]) {
  const folder = temporaryFolder();
  const { file, add } = open(folder);
  for (const note of notes) add(note);
  file.close();
  return { folder, path: join(folder, LAYOUT.name) };
}

function edit(path: string, sql: string): void {
  const database = new DatabaseSync(path);
  database.exec(sql);
  database.close();
}

describe.each([
  ['a folder', temporaryFolder],
  ['memory', () => undefined],
])('a file in %s', (_, create) => {
  it('is empty at first, and discards a transaction that throws', () => {
    const { file, add, insert, read } = open(create());
    expect(read()).toEqual([]);
    add('kept');
    const fail = () => {
      insert('discarded');
      throw new Error('the step failed');
    };
    expect(() => file.inTransaction(fail)).toThrow('the step failed');
    expect(read()).toEqual(['kept']);
  });
});

it('creates nothing when it is only read', () => {
  const folder = temporaryFolder();
  expect([open(folder).read(), open(folder, 'read').read(), readdirSync(folder)]).toEqual([[], [], []]);
});

it('keeps all of its files private, even in a shared folder', () => {
  const folder = temporaryFolder();
  chmodSync(folder, 0o777);
  open(folder).add('a');
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' }).sort();
  expect(names).toEqual(['manifest', 'manifest/notes.db', 'notes.db', 'notes.db-shm', 'notes.db-wal']);
  expect(names.filter((name) => (statSync(join(folder, name)).mode & 0o077) !== 0)).toEqual([]);
});

it('waits only once for a lock that is not released, and again after it was', () => {
  const { folder } = folderWith('a');
  const [holder, { file, add }] = [open(folder).file, open(folder)];
  const readWaitMs = () => file.run('PRAGMA busy_timeout')[0]?.timeout;
  holder.begin();
  expect(() => add('b')).toThrow('is locked by another flyball process');
  expect(readWaitMs()).toBe(0);
  holder.rollBack();
  add('b');
  expect(readWaitMs()).toBe(1_000);
});

describe('a sync', () => {
  it('covers all commits before it, and only then are they in the manifest', async () => {
    const folder = temporaryFolder();
    const { file, insert } = open(folder);
    const syncs = ['a', 'b', 'c'].map((text) => {
      file.begin();
      insert(text);
      file.commit(true);
      return file.sync();
    });
    const readWrites = () => new ManifestEntry(folder, LAYOUT.name).read()?.writes;
    expect([new Set(syncs).size, readWrites()]).toEqual([1, 0]);
    await syncs[0];
    expect(readWrites()).toBe(3);
  });

  it('does not cover a commit that is made while it runs', async () => {
    const folder = temporaryFolder();
    const { file, insert } = open(folder);
    const commit = () => {
      file.begin();
      insert('a');
      file.commit(true);
      return file.sync();
    };
    const first = commit();
    await Promise.resolve();
    const second = commit();
    const readWrites = () => new ManifestEntry(folder, LAYOUT.name).read()?.writes;
    expect([await first.then(readWrites), await second.then(readWrites)]).toEqual([1, 2]);
  });
});

describe('a file is lost', () => {
  it.each<[string, (path: string) => void]>([
    ['is missing', (path) => rmSync(path)],
    ['is empty', (path) => truncateSync(path)],
    ['is corrupt', (path) => writeFileSync(path, 'some text '.repeat(100))],
    ['is corrupt', (path) => truncateSync(path, 5_000)],
    ['belongs to another program', (path) => edit(path, 'PRAGMA application_id = 7')],
    ['was replaced', (path) => copyFileSync(folderWith('a', 'b', 'c').path, path)],
    ['lacks its latest changes', (path) => edit(path, 'UPDATE state_file SET writes = 1')],
  ])('if it %s (%#)', (symptom, damage) => {
    const { folder, path } = folderWith('a', 'b');
    damage(path);
    const message = `the state file ${path} ${symptom}; restore the whole folder from a backup, or accept the loss with: flyball accept-loss --state ${folder}`;
    for (const use of [open(folder, 'read').read, open(folder).read, () => open(folder).add('c')]) {
      expect(use).toThrow(LostFile);
      expect(use).toThrow(message);
    }
  });

  it.each([
    ['deleted', rmSync],
    ['truncated', (path: string) => truncateSync(path, statSync(path).size - 1)],
  ])('if its write-ahead log is %s after a crash', (_, damage) => {
    const [folder, copy] = [folderWith('a').folder, temporaryFolder()];
    open(folder).add('b');
    cpSync(folder, copy, { recursive: true });
    damage(join(copy, 'notes.db-wal'));
    expect(open(copy).read).toThrow('lacks its latest changes');
  });

  it('if its whole folder disappears while it is open, until the folder returns', () => {
    const folder = join(temporaryFolder(), 'state');
    const { add, read } = open(folder);
    add('a');
    renameSync(folder, `${folder}.away`);
    expect(() => add('b')).toThrow('is missing');
    renameSync(`${folder}.away`, folder);
    add('c');
    expect(read()).toEqual(['a', 'c']);
  });
});

it.each([
  ['deleted', (path: string) => rmSync(path)],
  ['emptied', (path: string) => truncateSync(path)],
])('an intact file is listed again if its entry in the manifest was %s', (_, damage) => {
  const { folder, path } = folderWith('a');
  damage(join(folder, 'manifest', LAYOUT.name));
  const { file, read } = open(folder);
  expect(read()).toEqual(['a']);
  file.close();
  rmSync(path);
  expect(open(folder).read).toThrow('is missing');
});

it.each([
  ['lost', (path: string) => rmSync(path), 'flyball accept-loss'],
  ['newer', (path: string) => edit(path, 'PRAGMA user_version = 2'), 'the state file notes.db was written'],
])('tells callers that a file is %s without naming its folder', async (_, damage, words) => {
  const { folder, path } = folderWith('a');
  damage(path);
  const message = await Promise.resolve().then(open(folder).read).catch(describeForCallers);
  expect(message).toContain(words);
  expect(message).not.toContain(folder);
});

it('rejects a newer format, and does not offer to accept its loss', () => {
  const { folder, path } = folderWith('a');
  edit(path, 'PRAGMA user_version = 2');
  expect(open(folder).read).toThrow(/newer flyball \(format 2, expected 1\); run that version$/);
});

it.each([
  [
    'table',
    { schema: `${LAYOUT.schema} CREATE TABLE IF NOT EXISTS tag (name TEXT) STRICT;` },
    'SELECT name FROM tag',
    [],
  ],
  [
    'column',
    { addedColumns: { note: ['author'] } },
    'SELECT text, author FROM note',
    [{ text: 'a', author: null }],
  ],
])('a file gains the %s that a later version has added to its layout', (_, added, query, rows) => {
  const file = new SqliteFile(folderWith('a').folder, { ...LAYOUT, ...added });
  onTestFinished(() => file.close());
  expect(file.run(query)).toEqual(rows);
});
