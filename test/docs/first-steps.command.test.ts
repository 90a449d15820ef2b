// The commands of the quick start and of `flyball import`. test/cli/install/ tests the installation.

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { delimiter, dirname } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { scriptOf } from '../../e2e/manual.ts';
import { FLYBALL, startFlyball } from '../cli/flyball.ts';
import type { Folder } from '../folder.ts';
import { folderOf } from '../temporary-folder.ts';

const PATH = `${dirname(FLYBALL)}${delimiter}${process.env.PATH}`;

/** The only keys and base URLs in the environment are those that the script sets. */
function run(folder: Folder, script: string) {
  const env = { PATH, HOME: folder.path, FLYBALL_PORT: '0', FLYBALL_HEALTH_PORT: '0' };
  return promisify(execFile)('sh', ['-ec', script], { cwd: folder.path, env });
}

it('a new user gets from init to a first denial', async () => {
  const start = scriptOf('docs/start/quick-start.md#start-a-mock-provider', { 4010: '0' });
  const mock = startFlyball(['-c', `exec ${start}`], { file: 'sh', env: { PATH } });
  onTestFinished(() => mock.stop());
  const port = /:(\d+)/.exec(await mock.printed('meter:'))?.[1] ?? '';
  const steps = [
    scriptOf('docs/start/quick-start.md#write-a-policy'),
    scriptOf('docs/start/quick-start.md#write-an-agent'),
    scriptOf('docs/start/quick-start.md#run-it', { 4010: port }),
    scriptOf('docs/start/quick-start.md#see-what-was-spent'),
    scriptOf('docs/start/quick-start.md#check-this-machine'),
  ];
  const { stdout, stderr } = await run(folderOf(), steps.join(''));
  expect(stdout).toMatch(
    /valid\n.*1 200 ok\n2 200 ok\n3 200 ok\n4 429 [^\n]* again in .*daily-budget +all +\$0\.000/s,
  );
  expect(stderr).toMatch(/^hello +openai/m);
  expect(stderr.match(/checks found no errors/g)).toHaveLength(4);
});

it("LiteLLM's prices are imported into a price table that flyball can read", async () => {
  const model = '{model_name: house, rpm: 1, input_cost_per_token: 2e-6, output_cost_per_token: 6e-6}';
  const folder = folderOf({ 'config.yaml': `model_list: [${model}]` });
  const script = `mkdir policies\n${scriptOf('docs/reference/files.md#litellms-prices')}flyball prices house --prices prices.json`;
  expect((await run(folder, script)).stdout).toMatch(/2\.00.*6\.00/s);
});

it.each(['openclaw', 'litellm'])('an imported %s configuration passes flyball check', async (name) => {
  const folder = folderOf({
    'config.yaml': readFileSync(new URL(`../cli/import/${name}-config.yaml`, import.meta.url)),
  });
  const { stdout } = await run(
    folder,
    scriptOf('docs/guides/import.md#import-limits-from-litellm-or-openclaw'),
  );
  // A gateway's model aliases are unknown until a call has used them.
  expect(stdout).toMatch(
    /^(?:warning: .* matches no model .*\n)*(?:\S+ allows (?:at most|up to) .*\n)+For a hard cap, .*\npolicies\/: 1 policy with \d+ limits, valid\n$/,
  );
});
