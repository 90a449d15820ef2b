import { existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { findAlwaysOnPolicies } from '../../../cli/always-on/config.ts';
import { scriptOf } from '../../../cli/always-on/shell-scripts.ts';
import { alwaysOn } from '../../../cli/always-on-setup/command.ts';
import { addLines, removeLines } from '../../../cli/always-on-setup/startup-files.ts';
import { init } from '../../../cli/init/command.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { invoke } from '../invoke.ts';

const LIMITS = '.config/flyball/policies/limits.yaml';
const RULES = '.config/flyball/policies/risky-tools.yaml';

const lineFor = (script: string): string => `[ ! -r '${script}' ] || . '${script}'\n`;

function createHome(files: Record<string, string> = {}) {
  const home = folderOf(files);
  const env = { HOME: home.path, SHELL: '/bin/bash', PATH: '' };
  const run = async (words: string, more = {}) => {
    const { code, out, err } = await invoke(alwaysOn, words.match(/\S+/g) ?? [], { ...env, ...more });
    return { code, text: (out + err).replaceAll(home.path, '~') };
  };
  const read = (name: string) =>
    existsSync(home.pathOf(name)) ? readFileSync(home.pathOf(name), 'utf8') : undefined;
  return { home, env, run, read };
}

it('names each file that it changes, and shows the state', async () => {
  const { run } = createHome();
  expect((await run('')).text).toBe('Always-on is off. To turn it on: flyball always-on on\n');
  expect((await run('on --daily-usd $7')).text.split('\n').slice(0, -2)).toEqual([
    `wrote ~/${LIMITS}`,
    `wrote ~/${RULES}`,
    'added a line to ~/.bashrc',
    'added a line to ~/.profile',
    'Always-on is on, with the policies in ~/.config/flyball/policies:',
    '  always-on/daily-budget allows $7.00 per day',
    '  always-on/calls allows at most 60 requests in any 1m, for each agent',
    '  always-on-risky-tools asks you before risky actions',
    'This terminal is not set up yet. Open a new one, or run:',
  ]);
});

it('off keeps the policies without applying them, and on applies them again unchanged', async () => {
  const { run, read, env } = createHome();
  await run('on --daily-usd 7 --ask=false');
  await run('off');
  expect([findAlwaysOnPolicies(env), read('.bashrc'), read('.profile')]).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
  expect((await run('on')).text).toMatch(/\$7\.00 per day.*To be asked before risky actions/s);
});

it('init says that its policy does not apply while always-on is off', async () => {
  const { home, env, run } = createHome({ '.config/flyball/bin/claude': '' });
  await run('off');
  const { out } = await invoke(init, [home.pathOf('.config/flyball/policies'), '--ask=false'], env);
  expect(out).toMatch(/\. Always-on is off, so it does not apply until you run flyball always-on on\.\n$/);
});

it.each([
  ['only another shell is set up', { '.zshrc': lineFor(scriptOf('zsh')) }],
  ['only the login file is set up', { '.profile': lineFor(scriptOf('bash')) }],
  ['the installation has moved', { '.bashrc': lineFor('/gone/deploy/user/agents.sh') }],
])('does not promise that a new terminal is governed if %s', async (_, files) => {
  const { run } = createHome({
    ...files,
    [LIMITS]: policyOf(['{name: a, unit: Requests, rates: [{limit: 1, window: 1m}]}']),
  });
  expect((await run('status')).text).toMatch(/\nIn bash, they apply only to flyball run\. .*\n$/);
  await run('on');
  expect((await run('status')).text).toContain('Open a new one');
});

it("flags change an existing setup, but keep the user's edits", async () => {
  const { home, run, read } = createHome();
  await run('on');
  const edited = `# mine\n${read(LIMITS)}`;
  home.write(LIMITS, edited);
  await run('on --daily-usd 20 --ask=false');
  expect([read(LIMITS), read(RULES)]).toEqual([edited.replace('"5"', '"20"'), undefined]);
  await run('on --ask');
  home.write(RULES, `# mine\n${read(RULES)}`);
  expect((await run('on --ask=false')).text).toContain('may contain your own changes');
  expect(read(RULES)).toContain('# mine');
});

it.each([
  [
    'on --daily-usd lots',
    {},
    {},
    /--daily-usd: "lots" is not a valid amount: must be dollars, such as 2\.50\n$/,
  ],
  ['on', { [LIMITS]: 'spec: [' }, {}, /no agent would start/],
  ['on', {}, { SHELL: '/bin/tcsh' }, /"\/bin\/tcsh" is not supported/],
  ['on', {}, { FLYBALL_ALWAYS_ON: 'false', FLYBALL_URL: 'u' }, /may not change its own limits/],
  ['on --shell-only --ask', {}, {}, /cannot be combined/],
  ['--daily-usd 5', {}, {}, /requires the subcommand on/],
  ['of', {}, {}, /unknown subcommand "of"/],
])('rejects "%s" with %j and %j, and changes nothing', async (words, files, env, problem) => {
  const { run, read } = createHome(files);
  expect(await run(words, env)).toEqual({
    code: expect.toSatisfy((code) => code > 0),
    text: expect.stringMatching(problem),
  });
  expect([read('.bashrc'), read(RULES)]).toEqual([undefined, undefined]);
});

it('prints the line to add if a startup file cannot be written', async () => {
  const { run } = createHome({ '.bashrc/a-folder': '' });
  expect(await run('on --shell-only')).toEqual({
    code: 1,
    text: expect.stringMatching(/to ~\/\.profile.*failed to write ~\/\.bashrc .*yourself: \[ ! -r /s),
  });
});

it('recognizes the line of version 0.6, whose path may contain a link', async () => {
  const { home, run, read } = createHome();
  symlinkSync(`${import.meta.dirname}/../../..`, home.pathOf('link'));
  const written = `mine\n\n${lineFor(home.pathOf('link/deploy/user/agents.sh'))}`;
  home.write('.bashrc', written);
  await run('on');
  expect(read('.bashrc')).toBe(written);
  await run('off');
  expect(read('.bashrc')).toBe('mine\n');
});

it('keeps later lines apart from a last line that had no newline', () => {
  const { home, env, read } = createHome({ '.bashrc': `one\n${lineFor(scriptOf('bash'))}two\n` });
  removeLines({ home: home.path, env });
  expect(read('.bashrc')).toBe('one\ntwo\n');
});

it('removing the lines restores any file byte for byte', async () => {
  const { home, env } = createHome();
  const file = home.pathOf('.bashrc');
  const pieces = fc.array(fc.constantFrom('\n', '\r\n', '[ a ]', '\xff', ' '), { maxLength: 5 });
  await fc.assert(
    fc.property(pieces, fc.array(fc.boolean(), { minLength: 1, maxLength: 3 }), (texts, additions) => {
      const before = Buffer.from(texts.join(''), 'latin1');
      writeFileSync(file, before);
      for (const hasServiceUrls of additions) addLines('bash', hasServiceUrls, { home: home.path, env });
      removeLines({ home: home.path, env });
      expect([readFileSync(file), existsSync(home.pathOf('.profile'))]).toEqual([before, false]);
    }),
  );
});
