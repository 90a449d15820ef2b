// Prints the tests that `make storms` runs: those whose size is ABORTS of test/storm.ts. Fails if there are none.

import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { selectTests } from '../select-tests.ts';

const files = globSync('test/**/*.test.ts').filter((file) =>
  readFileSync(file, 'utf8').includes('/storm.ts'),
);
const tests = selectTests(files, /\bABORTS\b/);
assert.ok(tests.length > 0, 'no test uses ABORTS of test/storm.ts');
console.log(tests.join('\n'));
