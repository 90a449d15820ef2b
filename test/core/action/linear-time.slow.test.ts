// The CPU time of hostile shell commands, compared with that of an ordinary command of the same length.

import { beforeAll, expect, it } from 'vitest';
import { actionsOfCall } from '../../../core/action/call-actions.ts';
import { MAX_SHELL_LENGTH } from '../../../core/action/call-commands.ts';
import { addressesOfCall } from '../../../core/address/argument-addresses.ts';
import { fromModel, nestDocuments } from './tool-calls.ts';

/** Repeats the text up to this fraction of the longest command. */
const fill = (text: string, share: number): string =>
  text.repeat((share * (MAX_SHELL_LENGTH - 1_000)) / text.length);

function cpuFor(command: string): number {
  const call = fromModel('Bash', { command });
  const before = process.threadCpuUsage();
  actionsOfCall(call);
  addressesOfCall(call);
  return process.threadCpuUsage(before).user;
}

let ordinary = 0;
beforeAll(() => {
  ordinary = cpuFor(fill('ls a;', 1));
});

it.each([
  ['a long echo piped into many redirections', `echo ${fill('a ', 0.5)}| ${fill('>a;', 0.5)}`],
  ['many here-strings piped into many redirections', `cat ${fill('<<<a ', 0.5)}| ${fill('<a;', 0.5)}`],
  ['here-documents nested in substitutions', nestDocuments(7, fill('ls a;', 0.2))],
  [
    'a here-document with a delimiter of many lines',
    `(a <<'${fill('\n', 0.33)}x'${fill('\n', 0.33)}${fill(')', 0.33)}`,
  ],
  ['many here-strings written to a long path', `cat >${fill('a/', 0.5)} ${fill('<<<a ', 0.5)}`],
  ['a long echo piped into many SQL clients', `echo ${fill('a ', 0.5)}| (${fill('psql;', 0.5)})`],
  ['many groups that each feed a shell', `${fill('{ ', 0.2)}echo a${fill(';}|sh', 0.5)}`],
  ['many filters in a loop', `echo a | while a; do ${fill('cat|sh;', 1)} done`],
  ['a program name that repeats a keyword', fill('migrat', 1)],
])('checks %s about as fast as an ordinary command', (_, command) => {
  expect(cpuFor(command) / ordinary).toBeLessThan(3);
});
