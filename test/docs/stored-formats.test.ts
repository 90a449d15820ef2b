// Compares the table of stored formats with the names that the source gives to files, folders and etcd keys.

import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';

const ROOT = join(import.meta.dirname, '../..');
const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

const TABLE =
  read('docs/reference/compatibility.md')
    .split('## Stored formats')[1]
    ?.match(/(?:^\|.*\n)+/m)?.[0] ?? '';

/** A name with the extension of a data file, in a constant for a file or folder, or appended to a folder. */
const FILE_NAME =
  /(?<=')\w[\w.-]*\.(?:db|jsonl?|txt|lock)(?=')|(?<=(?:FILE|FOLDER|MANIFEST|JOINED|const LIST) = '|file: '(?=control-)|(?:join|resolve)\(\w*(?:[fF]older|directory|state), '|recordsFolder\(.* ')\w[\w.-]*(?=\/?')/g;

/**
 * The state folder itself, and files of other programs, of the package, of policies, of /proc and of a run's
 * temporary folder.
 */
const NOT_STATE = [
  'flyball',
  'limits.yaml',
  'risky-tools.yaml',
  'auth.json',
  'ca.crt',
  'token',
  'settings.json',
  'settings.local.json',
  'config.json',
  'package.json',
  'build-id',
  'tcp',
  'tcp6',
  'capture.json',
  'certs',
  'hidden-variables',
  'host-reports',
  'java.jks',
  'text',
  'draft',
  'read',
];

function namesIn(texts: readonly string[], pattern: RegExp): string[] {
  return [...new Set(texts.flatMap((text) => text.match(pattern) ?? []))].sort();
}

function listedIn(column: number): string[] {
  const cells = TABLE.split('\n').map((row) => row.split('|')[column] ?? '');
  return namesIn(cells, /(?<=`)[\w.-]+(?=\/?`)/g);
}

const sourcesOf = (folders: string): string[] => globSync(`${folders}/**/*.ts`, { cwd: ROOT }).map(read);

it('lists exactly the files of a state folder', () => {
  const names = namesIn(sourcesOf('{cli,lib,sidecar}'), FILE_NAME);
  expect(listedIn(2)).toEqual(names.filter((name) => !NOT_STATE.includes(name)));
});

it('lists exactly the prefixes in etcd', () => {
  expect(listedIn(3)).toEqual(namesIn(sourcesOf('operator'), /(?<=KEY_PREFIX\}v1\/)[\w-]+/g));
});
