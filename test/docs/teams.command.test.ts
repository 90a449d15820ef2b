// The policy and the commands for one machine in docs/guides/team-budgets.md.

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { delimiter, dirname } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { scriptOf } from '../../e2e/manual.ts';
import { createProvider } from '../../examples/provider/provider.ts';
import { FLYBALL } from '../cli/flyball.ts';
import { folderOf } from '../temporary-folder.ts';

const PAGE = readFileSync(new URL('../../docs/guides/team-budgets.md', import.meta.url), 'utf8');

const POLICY = /```yaml\n(.*?)```/s.exec(PAGE)?.[1] ?? '';

it('each team has a separate limit and spend total, and can be topped up and stopped', async () => {
  const provider = await createProvider();
  onTestFinished(() => provider.close());
  const { path } = folderOf({ 'company.yaml': POLICY });
  const script = [
    scriptOf('docs/start/quick-start.md#write-an-agent'),
    scriptOf('docs/guides/team-budgets.md#try-it-on-one-machine'),
  ].join('');
  const env = {
    PATH: `${dirname(FLYBALL)}${delimiter}${process.env.PATH}`,
    HOME: path,
    FLYBALL_PORT: '0',
    FLYBALL_HEALTH_PORT: '0',
    OPENAI_BASE_URL: provider.openaiBaseUrl,
  };
  const { stdout } = await promisify(execFile)('sh', ['-ec', script], { cwd: path, env });
  expect(stdout).toMatch(/teams +research +\$0\.00\d+ +\$2,000\.00 /);
  expect(stdout).toMatch(/teams +sales +\$0\.00\d+ +\$500\.00 /);
  expect(stdout).toMatch(/^research +4 .*\nsales +4 .*\ntotal +8 /m);
  expect(stdout).toMatch(
    /--key 'label:team=sales' was increased by 100\.00\nUSD: limit 500\.00, extra 100\.00/,
  );
  expect(stdout).toMatch(/label:team=sales is stopped/);
});
