import { chmodSync, symlinkSync } from 'node:fs';
import { expect, it } from 'vitest';
import { readBypassingAliases } from '../../../cli/doctor/laptop/shell-aliases.ts';
import { describeTypedAgents } from '../../../cli/doctor/laptop/typed-agents.ts';
import { folderOf } from '../../temporary-folder.ts';

const POLICIES = { '.config/flyball/policies/.keep': '' };

it.each([
  [/^typing claude is governed\n$/, POLICIES, {}],
  [/is governed/, POLICIES, { FLYBALL_ALWAYS_ON: 'false', FLYBALL_URL: 'http://127.0.0.1:1' }],
  [/FLYBALL_ALWAYS_ON is false/, POLICIES, { FLYBALL_ALWAYS_ON: 'false' }],
  [/always-on is off/, {}, {}],
  [/always-on is off/, { ...POLICIES, '.config/flyball/off': '' }, {}],
])('describes a wrapped agent, but not the wrapper of a removed one: %s', (expected, files, env) => {
  const home = folderOf({ 'bin/claude': '', '.config/flyball/bin/.keep': '', ...files });
  chmodSync(home.pathOf('bin/claude'), 0o755);
  for (const name of ['claude', 'codex'])
    symlinkSync(
      `${import.meta.dirname}/../../../deploy/user/agent-wrapper`,
      home.pathOf(`.config/flyball/bin/${name}`),
    );
  const PATH = `${home.path}/.config/flyball/bin:${home.path}/bin`;
  expect(describeTypedAgents({ HOME: home.path, PATH, ...env })).toMatch(expected);
});

it.each([
  ['bash', '.bashrc', 'alias claude="/home/a/.claude/local/claude"', true],
  ['bash', '.bash_aliases', 'claude() { ~/bin/claude "$@"; }', true],
  ['zsh', '.zshrc', 'function claude {\n\n  npx @anthropic-ai/claude-code "$@"\n}', true],
  ['fish', '.config/fish/config.fish', 'abbr -a claude ~/bin/claude', true],
  ['fish', '.config/fish/functions/claude.fish', 'function claude\n    /opt/claude $argv\nend', true],
  ['bash', '.bashrc', "alias claude='claude --continue' # not /opt/claude", false],
  ['bash', '.bashrc', 'claude() {\n  command claude\n}\n/opt/claude', false],
  ['bash', '.bashrc', 'alias claude="flyball run -- /opt/claude"', false],
  ['zsh', '.bashrc', 'alias claude=/opt/claude', false],
])('in %s, %s with %j skips the wrapper: %s', (SHELL, file, text, expected) => {
  expect(readBypassingAliases({ HOME: folderOf({ [file]: text }).path, SHELL }).has('claude')).toBe(expected);
});

it.each(['ZDOTDIR=~/.config/zsh', 'ZDOTDIR="$HOME"/.config/zsh # mine', 'ZDOTDIR=$XDG_CONFIG_HOME/zsh'])(
  'finds an alias if .zshenv sets a folder without exporting it: %s',
  (line) => {
    const { path } = folderOf({ '.zshenv': line, '.config/zsh/.zshrc': 'alias claude=/opt/claude' });
    expect(readBypassingAliases({ HOME: path, SHELL: 'zsh' }).has('claude')).toBe(true);
  },
);
