// The always-on setup and the tool coverage of a user of version 0.7.

import { chmodSync, cpSync, existsSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { flyball } from '../../cli/flyball.ts';
import { folderOf } from '../../temporary-folder.ts';
import {
  copyState,
  EXPECTED,
  HOUSE_CHAT,
  onSampleDate,
  readOutput,
  readSample,
  samplePath,
  startProvider,
} from './sample.ts';

const PACKAGE = join(import.meta.dirname, '../../..');
const { before, files, wrapper } = EXPECTED.alwaysOn;

/** Makes three model calls, and prints their outcomes. */
const AGENT = `#!${process.execPath}
const call = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '${JSON.stringify(HOUSE_CHAT)}' };
(async () => {
  for (let calls = 0; calls < 3; calls++) {
    const response = await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', call);
    await response.text();
    console.log(response.headers.get('flyball-reason') ?? response.status);
  }
})();
`;

/** Creates a home folder with the sample's configuration, which is turned off. */
function createHome(startupFiles: Readonly<Record<string, string>>) {
  const texts = Object.entries(startupFiles).map(
    ([name, text]) => [name, text.replaceAll('PACKAGE', PACKAGE)] as const,
  );
  const home = folderOf({ ...Object.fromEntries(texts), 'real/claude': AGENT });
  cpSync(samplePath('config'), home.pathOf('.config/flyball'), { recursive: true });
  const env = {
    ...copyState('always-on-state').env,
    HOME: home.path,
    XDG_CONFIG_HOME: home.pathOf('config'),
    ZDOTDIR: home.path,
    SHELL: '/bin/bash',
    FLYBALL_ALWAYS_ON: undefined,
  };
  const read = (name: string) =>
    existsSync(home.pathOf(name)) ? readFileSync(home.pathOf(name), 'utf8') : undefined;
  return { home, texts, env, read };
}

it('the tool coverage is unchanged', async () => {
  const { env } = copyState('user-state');
  const { err } = await flyball(['doctor', '--agent', 'coder', '--port', '0', '--health-port', '0'], { env });
  expect(err).toMatch(/tool coverage of coder:.*roll_fleet/s);
});

it("a wrapper starts no run while always-on is off, and afterwards one with the rest of the day's budget", async () => {
  const provider = await startProvider();
  const { home, env: ofHome } = createHome({});
  const bin = home.pathOf('.config/flyball/bin');
  chmodSync(home.pathOf('real/claude'), 0o755);
  mkdirSync(bin);
  symlinkSync(wrapper.replace('PACKAGE', PACKAGE), join(bin, 'claude'));
  const env = {
    ...ofHome,
    ...onSampleDate(),
    ...provider.env,
    PATH: `${bin}:${home.pathOf('real')}:${process.env.PATH}`,
    FLYBALL_PRICES: samplePath('prices.json'),
  };
  const runAgent = async () => (await flyball([], { file: join(bin, 'claude'), env })).out;
  expect(await runAgent()).toBe('200\n200\n200\n');
  await readOutput('always-on on', { flags: [], env });
  expect(await runAgent()).toBe('200\n200\nBUDGET_EXHAUSTED\n');
});

describe.each(Object.entries(files))('the startup files of always-on %s', (command, startupFiles) => {
  it('load scripts that exist', () => {
    const scripts = createHome(startupFiles).texts.map(
      ([, text]) => /(?<=-r ')[^']+/.exec(text)?.[0] ?? text,
    );
    expect(scripts.filter((script) => !existsSync(script))).toEqual([]);
  });

  it('get no second line from that command, and the policies stay', async () => {
    const { texts, env, read } = createHome(startupFiles);
    await readOutput(`always-on ${command}`, { flags: [], env });
    expect(texts.map(([name]) => [name, read(name)])).toEqual(texts);
    for (const name of ['policies/limits.yaml', 'policies/risky-tools.yaml'])
      expect(read(`.config/flyball/${name}`)).toBe(readSample(`config/${name}`));
  });

  it('are restored by always-on off', async () => {
    const { texts, env, read } = createHome(startupFiles);
    await readOutput('always-on off', { flags: [], env });
    expect(texts.map(([name]) => read(name))).toEqual(
      texts.map(([name]) => (name.endsWith('.fish') ? undefined : before)),
    );
  });
});
