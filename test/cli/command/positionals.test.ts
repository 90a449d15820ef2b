import { expect, it } from 'vitest';
import { type Command, EXIT, type Positionals } from '../../../cli/command/command.ts';
import { loadCommands } from '../../../cli/commands.ts';
import { operator } from '../../../cli/control/operator.ts';
import { KUBECTL_FLYBALL } from '../../../cli/kube/commands.ts';
import { invoke } from '../invoke.ts';

/** A command that prints its positional arguments. */
function echo(positionals: Omit<Positionals, 'hint'>): Command<Record<never, never>> {
  return {
    name: 'echo',
    summary: '',
    group: 'other',
    usage: [],
    description: '',
    examples: [],
    table: {},
    positionals: { ...positionals, hint: (word) => `Hint for "${word}"` },
    run: async ({ words, terminal }) => {
      terminal.out(words.join());
      return EXIT.ok;
    },
  };
}

it.each([
  [{ required: 'FILE' }, [], 'missing argument FILE. Hint for ""'],
  [{ max: 1 }, ['a', '--', 'b'], 'unexpected argument "b". Hint for "b"'],
  [{ max: 1 }, ['a', 'b', 'c'], 'unexpected argument "b". Hint for "b"'],
  [{ max: 0 }, ['--', 'a'], 'unexpected argument "a". Hint for "a"'],
])('a command that declares %j rejects %j without running', async (positionals, args, message) => {
  expect(await invoke(echo(positionals), args)).toEqual({
    code: EXIT.usage,
    out: '',
    err: `flyball echo: ${message}\n`,
  });
});

it.each([
  [{ required: 'FILE' }, ['a', 'b', 'c'], 'a,b,c'],
  [{ required: 'FILE' }, ['--', 'a'], 'a'],
  [{ max: 2 }, ['a', '--', '-b'], 'a,-b'],
  [{ required: 'FILE' }, ['--help'], expect.stringContaining('Exit codes')],
])('a command that declares %j accepts %j', async (positionals, args, out) => {
  expect(await invoke(echo(positionals), args)).toEqual({ code: EXIT.ok, out, err: '' });
});

it('only the commands that start a program do not treat the words after -- as positional', async () => {
  const others = [];
  for (const { positionals: _, ...command } of [
    ...(await loadCommands(undefined)),
    ...KUBECTL_FLYBALL.commands,
  ]) {
    const { out } = await invoke({ ...command, run: echo({}).run }, ['a', '--', '--json']);
    if (out !== 'a,--json') others.push(command.name);
  }
  expect(others).toEqual(['run', 'mcp', 'etcd-member']);
});

it('flyball operator rejects a positional argument', async () => {
  expect((await invoke(operator, ['--', 'a'])).err).toContain('unexpected argument "a"');
});
