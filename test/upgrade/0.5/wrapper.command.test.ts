// The always-on setup of a user of version 0.5.

import { chmodSync, cpSync, existsSync, mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../examples/provider/provider.ts';
import { flyball } from '../../cli/flyball.ts';
import { folderOf } from '../../temporary-folder.ts';
import { EXPECTED, samplePath } from './sample.ts';

const PACKAGE = join(import.meta.dirname, '../../..');

/** Calls a model that only the sample's price file lists, and prints the status. */
const AGENT = `#!${process.execPath}
const body = JSON.stringify({ model: 'house-model', max_tokens: 20, messages: [{ role: 'user', content: 'Hi.' }] });
const headers = { 'content-type': 'application/json' };
fetch(process.env.OPENAI_BASE_URL + '/chat/completions', { method: 'POST', headers, body }).then(({ status }) =>
  console.log(status, process.env.FLYBALL_URL ? 'governed' : 'ungoverned'),
);
`;

// The tests of 0.6 cover the other two files, agents.sh and flyball.conf.
it('base-urls.conf, which startup files name, exists', () => {
  expect(existsSync(join(PACKAGE, 'deploy/user/base-urls.conf'))).toBe(true);
});

it('the link to the wrapper starts a run with the prices of service.env', async () => {
  const provider = await createProvider({});
  onTestFinished(() => provider.close());
  const home = folderOf({ 'real/claude': AGENT });
  chmodSync(home.pathOf('real/claude'), 0o755);
  const bin = home.pathOf('.config/flyball/bin');
  mkdirSync(bin, { recursive: true });
  cpSync(samplePath('config'), home.pathOf('.config/flyball'), { recursive: true });
  symlinkSync(join(PACKAGE, EXPECTED.wrappers.claude), join(bin, 'claude'));
  const env = {
    HOME: home.path,
    XDG_CONFIG_HOME: home.pathOf('.config'),
    PATH: `${bin}:${home.pathOf('real')}:${process.env.PATH}`,
    FLYBALL_ALWAYS_ON: undefined,
    OPENAI_BASE_URL: provider.openaiBaseUrl,
  };
  // The daily budget denies a model without a price.
  const { code, out, err } = await flyball([], { file: join(bin, 'claude'), env });
  expect([code, out], err).toEqual([0, '200 governed\n']);
  expect(err).toContain('of $5.00 left today');
});
