// Checks that every source file and test mentioned in the manual exists.

import { globSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it } from 'vitest';

const ROOT = join(import.meta.dirname, '../..');
const FOLDERS = 'core|lib|web|sidecar|operator|cli|test|e2e|bench|scripts|examples|clients';
const PATH = new RegExp(`(?<=\`)(?:${FOLDERS})/[\\w./*-]*(?=\`)`, 'g');
const FILE_NAME = /(?<=`)[\w-]+(?:(?:\.\w+)?\.test)?\.ts(?=`)/g;

const fileNames = new Set(
  globSync(`{${FOLDERS.replaceAll('|', ',')}}/**/*.ts`, { cwd: ROOT }).map((file) => basename(file)),
);

it.each(
  globSync(['README.md', 'CONTRIBUTING.md', '{docs,design}/**/*.md', '{bench,test/models}/README.md'], {
    cwd: ROOT,
  }),
)('every file and folder mentioned in %s exists', (page) => {
  const text = readFileSync(join(ROOT, page), 'utf8');
  const missing = [
    ...(text.match(PATH) ?? []).filter((path) => globSync(path, { cwd: ROOT }).length === 0),
    ...(text.match(FILE_NAME) ?? []).filter((name) => !fileNames.has(name)),
  ];
  expect(missing).toEqual([]);
});
