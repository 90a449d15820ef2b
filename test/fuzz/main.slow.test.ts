import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

const fuzz = (ONLY: string) =>
  promisify(execFile)(process.execPath, [join(import.meta.dirname, 'main.ts')], {
    env: { ...process.env, ONLY, SEED: '1', MINUTES: '0.002', NO_COLOR: '1' },
  });

it('runs a round with the settings of the test tiers', async () => {
  const file = 'test/cli/mcp/parsers.fuzz.test.ts';
  expect((await fuzz(file)).stdout).toContain(`ok      ${file}: 100 cases for each property`);
});

it('runs only the random tests of other files', async () => {
  const { stdout } = await fuzz('test/core/policy/value/duration.test.ts');
  expect(stdout).toMatch(/Tests +1 passed \| \d+ skipped/);
});

it('fails if no test is selected', async () => {
  await expect(fuzz('test/layers.test.ts')).rejects.toMatchObject({ code: 2 });
});
