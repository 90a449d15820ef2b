// Checks that every command in the installation and operations docs is run by a test that names its section. See
// e2e/manual.ts.

import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readCommands } from '../../e2e/manual.ts';

const ROOT = join(import.meta.dirname, '../..');

const PAGES = [
  'docs/start/quick-start.md',
  'docs/guides/recipes.md',
  'docs/guides/team-server.md',
  'docs/kubernetes/install.md',
  'docs/kubernetes/production.md',
  'docs/kubernetes/security.md',
  'docs/help/troubleshooting.md',
];

const TESTS = globSync(
  ['{e2e,test}/**/*.test.ts', 'e2e/default-chart/*.ts', 'test/real-agents/service/*.ts'],
  { cwd: ROOT },
)
  .map((file) => readFileSync(join(ROOT, file), 'utf8'))
  .join();

it.each(PAGES)('the commands in each section of %s are run by a test', (page) => {
  const sections = [...readCommands(page).keys()].map((anchor) => `${page}#${anchor}`);
  expect(sections).not.toEqual([]);
  expect(sections.filter((section) => !TESTS.includes(`'${section}'`))).toEqual([]);
});
