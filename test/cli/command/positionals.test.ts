import { expect, it } from 'vitest';
import { type Command, EXIT, type Positionals } from '../../../cli/command/command.ts';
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
  [{ required: 'FILE' }, ['--', 'a'], 'missing argument FILE. Hint for ""'],
  [{ max: 1 }, ['a', 'b', 'c'], 'unexpected argument "b". Hint for "b"'],
  [{ max: 0, includesRest: true }, ['--', 'a'], 'unexpected argument "a". Hint for "a"'],
])('a command that declares %j rejects %j without running', async (positionals, args, message) => {
  expect(await invoke(echo(positionals), args)).toEqual({
    code: EXIT.usage,
    out: '',
    err: `flyball echo: ${message}\n`,
  });
});

it.each([
  [{ required: 'FILE' }, ['a', 'b', 'c'], 'a,b,c'],
  [{ max: 1 }, ['a', '--', 'b'], 'a'],
  [{ max: 2, includesRest: true }, ['a', '--', '-b'], 'a,-b'],
  [{ required: 'FILE' }, ['--help'], expect.stringContaining('Exit codes')],
])('a command that declares %j accepts %j', async (positionals, args, out) => {
  expect(await invoke(echo(positionals), args)).toEqual({ code: EXIT.ok, out, err: '' });
});
