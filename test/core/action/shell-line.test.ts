// Compares the shell parser with unbash. `SHELL_LINES=FILE` adds the command lines in a JSON list.

import { readFileSync } from 'node:fs';
import { parse } from 'unbash';
import { expect, it } from 'vitest';
import { readShellLine } from '../../../core/action/shell-line.ts';
import { programsOfLine } from '../../../core/action/shell-programs.ts';
import { programOf } from '../../../core/action/started-commands.ts';

const LINES = [
  'a | b |& c && d || e; f & g',
  'A=$(a) b "$(c "$(d)")" `e` <(f) >(g) > "$(h)"',
  "a <<E | b\n$(c) `d` \\$(no) '$(e)'\nE\nf",
  "a <<'E' <<-F\n$(no)\nE\n\t$(b)\n\tF",
  'if a; then b; elif c; then d; else e; fi; while f; do g; done',
  'for x in $(a); do b; done; case $x in y|z) c;; *) d;; esac',
  'f() { a; }; (b; c) | d; ! e; x=(1 $(g)); h $((1 << 2)) # no',
  `a |\n b \\\n c; echo "\${x:-$(d)}"`,
];

const { SHELL_LINES } = process.env;
const lines: string[] = [...LINES, ...(SHELL_LINES ? JSON.parse(readFileSync(SHELL_LINES, 'utf8')) : [])];

/** The literal program names that unbash finds. Only `toJSON` reveals the commands inside words. */
function programsByUnbash(line: string): string[] {
  const names: string[] = [];
  JSON.stringify(parse(line), (_, node) => {
    if (node?.type === 'Command' && /^[\w./-]+$/.test(node.name?.value ?? ''))
      names.push(programOf(node.name.value));
    return node;
  });
  return names;
}

it('finds every program that unbash finds', () => {
  const missed = lines.flatMap((line) => {
    const ours = programsOfLine(line).map((run) => run?.program);
    return programsByUnbash(line).flatMap((name) => (ours.includes(name) ? [] : [{ line, name }]));
  });
  expect(missed).toEqual([]);
});

it('parses every line that unbash parses', () => {
  expect(lines.filter((line) => !parse(line).errors && programsOfLine(line).includes(undefined))).toEqual([]);
});

it('takes no quoted text or comment for a command', () => {
  expect(LINES.flatMap((line) => readShellLine(line) ?? []).map(({ words }) => words[0])).not.toContain('no');
});
