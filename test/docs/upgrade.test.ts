// The upgrade guide repeats commands of the installation guides, which other tests run. This keeps the copies the same.

import { globSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readCommands, type Section, scriptOf } from '../../e2e/manual.ts';

const SECTIONS: Section[] = ['docs/guides/upgrade.md#on-a-laptop', 'docs/guides/upgrade.md#a-gateway'];

function toLines(script: string): string[] {
  return script.split('\n').map((line) => line.replace(/\s+#.*/, ''));
}

it.each(SECTIONS)('each command of %s also appears in another guide', (section) => {
  const elsewhere = globSync('docs/{start,guides}/*.md', { cwd: join(import.meta.dirname, '../..') })
    .filter((page) => !section.startsWith(page))
    .flatMap((page) => [...readCommands(page).values()].flat())
    .flatMap(toLines);
  expect(toLines(scriptOf(section)).filter((line) => !elsewhere.includes(line))).toEqual([]);
});
