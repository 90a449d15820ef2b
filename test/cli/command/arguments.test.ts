import { expect, it } from 'vitest';
import { parseArguments } from '../../../cli/command/arguments.ts';
import { loadCommands } from '../../../cli/commands.ts';
import { KUBECTL_FLYBALL } from '../../../cli/kube/commands.ts';
import { boolean, string } from '../../../lib/runtime/setting-parsers.ts';

const TABLE = {
  namespace: { flag: '--namespace', short: '-n', parser: string('NAME'), doc: '' },
  all: { flag: '--all', short: '-A', parser: boolean(), doc: '' },
  policies: { flag: '--policies', parser: string('PATH'), doc: '' },
};

function parse(...args: string[]): unknown {
  const parsed = parseArguments(TABLE, args);
  if (parsed.kind === 'invalid') return parsed.problems;
  const { flag, words, rest, help } = parsed;
  return { namespace: flag.get('--namespace'), all: flag.get('--all'), words, rest, help };
}

it.each([
  ['--namespace a', { namespace: 'a' }],
  ['--namespace=a=b', { namespace: 'a=b' }],
  ['--namespace=', { namespace: '' }],
  ['--namespace=--all', { namespace: '--all' }],
  ['--namespace -A', { namespace: '-A' }],
  ['-n a -n=b --namespace c', { namespace: 'a,b,c' }],
  ['-A=false a', { all: 'false', words: ['a'] }],
  ['--all a - b', { all: 'true', words: ['a', '-', 'b'] }],
  ['a -- -n b -- c', { words: ['a'], rest: ['-n', 'b', '--', 'c'] }],
  ['-h', { help: 'short' }],
  ['--help --help-all', { help: 'all' }],
])('parses %s', (line, parsed) => {
  expect(parse(...line.split(' '))).toEqual({ words: [], rest: [], ...parsed });
});

it('every flag of every command takes its value from the next argument', async () => {
  const tables = [...(await loadCommands(undefined)), ...KUBECTL_FLYBALL.commands].map(({ table }) => table);
  const unparsed = tables.flatMap((table) =>
    Object.values(table).flatMap(({ flag, short, parser }) => {
      if (flag === undefined || parser.form === boolean().form) return [];
      return [flag, short ?? flag].filter((typed) => {
        const parsed = parseArguments(table, [typed, '-']);
        return parsed.kind === 'invalid' || parsed.flag.get(flag) !== '-';
      });
    }),
  );
  expect(unparsed).toEqual([]);
});

it('explains how to pass a sentence that begins with two dashes', () => {
  expect(parse('--namespace', '--force was used')).toEqual([
    expect.stringContaining('write --namespace=VALUE'),
  ]);
});

it('accepts a PEM block as a value', () => {
  expect(parse('-n', '-----BEGIN X-----')).toMatchObject({ namespace: '-----BEGIN X-----' });
});

it.each([
  ['--policy=secret', 'unknown flag --policy (did you mean --policies?)'],
  ['-namespace a', 'unknown flag -namespace (did you mean --namespace?)'],
  ['-policies a', 'unknown flag -policies (did you mean --policies?)'],
  ['--constructor', 'unknown flag --constructor'],
  ['-n', '--namespace requires a value: '],
  ['--namespace --all', '--namespace requires a value: '],
  ['--namespace -- a', '--namespace requires a value: '],
])('rejects %s', (line, problem) => {
  expect(parse(...line.split(' '))).toEqual([expect.stringContaining(problem)]);
});
