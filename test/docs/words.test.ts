// One word for each idea: pages and comments use the words of docs/start/concepts.md. Values for programs stand in backticks.

import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';

const ROOT = join(import.meta.dirname, '../..');

/** This page quotes the old wording. */
const COMPATIBILITY = 'docs/reference/compatibility.md';

const LINES = globSync(
  [
    '*.md',
    'docs/*.md',
    '{core,runtime,wire,common,history,admin,page,sidecar,operator,cli}/**/*.{ts,tsx}',
    'proto/**/*.proto',
  ],
  { cwd: ROOT, exclude: [COMPATIBILITY] },
).flatMap((file) =>
  readFileSync(join(ROOT, file), 'utf8')
    .split('\n')
    .filter((line) => file.endsWith('.md') || /^\s*(\/\/|\/?\*)/.test(line))
    .map((line) => `${file}: ${line.replaceAll(/`[^`]*`/g, '')}`),
);

it.each([
  ['active', /\bin force\b/i],
  ['again', /\banew\b/i],
  ['persists across restarts', /\boutlives? the process\b/i],
  ['sidecar', /\b(guest|borrower|stranger)s?\b/i],
  ['new call', /\bnewcomers?\b/i],
  ['lease', /\b(lends?|lent)\b/i],
  ['admission queue', /\bwaiting room\b/i],
  ['denial', /(?<!model's )\brefusals?\b/i],
  ['decision log', /\bledger\b/i],
  ['reference model', /\bdumb twin\b/i],
])('pages and comments say "%s", not %s', (_word, replaced) => {
  expect(LINES.filter((line) => replaced.test(line))).toEqual([]);
});
