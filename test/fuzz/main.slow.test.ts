import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

it('runs a round with the settings of the test tiers', async () => {
  const file = 'test/cli/mcp/parsers.fuzz.test.ts';
  const { stdout } = await promisify(execFile)(process.execPath, [join(import.meta.dirname, 'main.ts')], {
    env: { ...process.env, ONLY: file, SEED: '1', MINUTES: '0.002' },
  });
  expect(stdout).toContain(`ok      ${file}: 100 cases for each property`);
});
