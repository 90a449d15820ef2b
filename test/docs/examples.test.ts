// The index of the examples lists every example. links.test.ts checks that its links resolve.

import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';

const EXAMPLES = join(import.meta.dirname, '../../examples');

/** These folders hold the modules of programs, and are listed as a whole. In any other folder, each file is an example. */
const PROGRAMS = ['agents', 'crowd', 'demo', 'processes', 'provider', 'real-model', 'service'];

it('examples/README.md links to every example', () => {
  const index = readFileSync(join(EXAMPLES, 'README.md'), 'utf8');
  const examples = globSync('*/*.*', { cwd: EXAMPLES }).map(
    (file) => PROGRAMS.find((folder) => file.startsWith(`${folder}/`)) ?? file,
  );
  expect(examples).toContain('policies/budget.yaml');
  expect([...new Set(examples)].filter((example) => !index.includes(`](${example})`))).toEqual([]);
});
