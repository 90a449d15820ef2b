// Types into real shells, which load the script as the help and docs/reference/command-line.md say.

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, describe, expect, it } from 'vitest';
import { createFolder } from '../../folder.ts';
import { FLYBALL, flyball } from '../flyball.ts';

/** Types its input into a shell on a terminal, and prints the screen when the shell has ended. */
const TYPIST = `
import os, pty, sys
pid, terminal = pty.fork()
if pid == 0: os.execvp(sys.argv[2], sys.argv[2:])
def read_until(text):
    seen = b''
    while text not in seen: seen += os.read(terminal, 65536)
    sys.stdout.buffer.write(seen)
for at, line in enumerate(sys.argv[1].split('\\n')):
    os.write(terminal, line.encode() + b'\\r')
    read_until(b'<done%d>' % at)
os.kill(pid, 9)
`;

const SHELLS = [
  ['bash', ['--norc'], '', 'eval "$(flyball completion bash)"'],
  ['zsh', ['-f'], 'bindkey -e; autoload compinit; compinit -uD; ', 'eval "$(flyball completion zsh)"'],
  ['fish', ['--no-config'], '', 'flyball completion fish | source'],
] as const;

/** The text typed before Tab, and the expected words after completion. */
const CASES = [
  ['sugg', 'suggest'],
  ['help simu', 'help simulate'],
  ['run --polic', 'run --policies'],
  ['run --policies lim', 'run --policies limits.yaml'],
  ['run --summary j', 'run --summary json'],
  ['run --summary=n', 'run --summary=none'],
  ['run --agent lim', 'run --agent lim'],
  ['run -- whoam', 'run -- whoami'],
  ['run -- cat --polic', 'run -- cat --polic'],
  ['check --json lim', 'check --json limits.yaml'],
  ['explain ID --js', 'explain ID --json'],
  ['budget add a 1 --reas', 'budget add a 1 --reason'],
  ['backup rest', 'backup restore'],
  ['inject -f lim', 'inject -f limits.yaml'],
  ['completion z', 'completion zsh'],
] as const;

const folder = createFolder({ 'limits.yaml': '' });
afterAll(() => folder.remove());

describe.each(SHELLS)('the completion for %s', (shell, flags, setup, load) => {
  it('completes commands, flags, values, files and the governed command', async () => {
    const echo = shell === 'fish' ? 'function flyball; echo "<$argv>"; end' : 'flyball() { echo "<$*>"; }';
    const typed = [`${setup}${load}; ${echo}`, ...CASES.map(([words]) => `flyball ${words}\t`)];
    const keys = typed.map((line, at) => `${line} ; printf '<done%s>' ${at}`).join('\n');
    const env = { PATH: `${dirname(FLYBALL)}:${process.env.PATH}`, HOME: folder.path, TERM: 'dumb' };
    const run = promisify(execFile);
    const { stdout } = await run('python3', ['-c', TYPIST, keys, shell, ...flags], { cwd: folder.path, env });
    const completed = [...stdout.matchAll(/<([^<>$]+)>\r\n<done/g)].map(([, words]) =>
      words?.replace(/=$/, ''),
    );
    expect(completed).toEqual(CASES.map(([, words]) => words));
    expect(
      readFileSync(new URL('../../../docs/reference/command-line.md', import.meta.url), 'utf8'),
    ).toContain(load);
  });
});

it('an unsupported shell is a usage error', async () => {
  expect(await flyball(['completion', 'csh'])).toEqual({
    code: 2,
    out: '',
    err: 'flyball completion: specify one shell: bash, zsh or fish\n',
  });
});
