// Adds and removes the lines that make a shell load the scripts in deploy/user/.
//
// A line is appended with a newline before it, except to a file that is created for it. Removing it therefore restores
// the file exactly, without any record of how the file was.

import { spawnSync } from 'node:child_process';
import {
  appendFileSync,
  copyFileSync,
  existsSync,
  lstatSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { attempt } from '../../core/common/attempt.ts';
import { quoteForShell } from '../../core/common/shell-quote.ts';
import { makeFolderSync } from '../../lib/runtime/make-folder.ts';
import { isShell, type Shell, scriptOf } from '../always-on/shell-scripts.ts';

/** The outcome for one file. A file that needed no change has none. */
export type FileChange = { readonly kind: 'changed' | 'kept' | 'failed'; readonly message: string };

/** The user's home folder and environment. */
export type User = { readonly home: string; readonly env: NodeJS.ProcessEnv };

const BASH_LOGIN_FILES = ['.bash_profile', '.bash_login', '.profile'];
/** `zsh -lc COMMAND` does not read .zshrc. */
const ZSH_FILES = ['.zshrc', '.zprofile'];
const PROGRAM_TIMEOUT_MS = 10_000;

/** Preserves every byte of a file, whatever its encoding. */
const BYTES = 'latin1';

const SCRIPT = String.raw`/deploy/user/(?:agents\.sh|flyball\.conf|agents\.fish|base-urls\.fish)`;
const CHECK = String.raw`\[ ! -r ('.*${SCRIPT}') \] \|\| `;
const LINE = new RegExp(String.raw`(?:^|\n)${CHECK}(?:\.|source) \1(?=\n|$)`, 'g');
/** Version 0.4 wrote no newline before its line. */
const FORMER_LINE = new RegExp(String.raw`^${CHECK}\{ set -a; \. \1; set \+a; \}$\n?`, 'gm');
const ANY_LINE = new RegExp(String.raw`^(?![ \t]*#).*${SCRIPT}`, 'm');

/** Returns the shell that started this command, if it is a supported one. It may differ from the login shell. */
export function findParentShell(): Shell | undefined {
  // A login shell has a dash before its name.
  const name = basename(
    lastLineOf('ps', ['-o', 'comm=', '-p', `${process.ppid}`], process.env)
      .trim()
      .replace(/^-/, ''),
  );
  return isShell(name) ? name : undefined;
}

/** Makes the shell load its script for as long as that exists. With `hasServiceUrls`, it also sets the base URLs. */
export function addLines(shell: Shell, hasServiceUrls: boolean, user: User): FileChange[] {
  const script = scriptOf(shell, hasServiceUrls);
  const word = quoteForShell(script);
  const line = `[ ! -r ${word} ] || ${shell === 'fish' ? 'source' : '.'} ${word}`;
  return filesOf(shell, user).flatMap((file): FileChange[] => {
    if (listScripts(file).includes(script)) return [];
    try {
      makeFolderSync(dirname(file));
      appendFileSync(file, `${existsSync(file) ? '\n' : ''}${line}\n`);
      return [{ kind: 'changed', message: `added a line to ${file}` }];
    } catch (error) {
      return [
        { kind: 'failed', message: `${describeFailure(file, error)}: add this line yourself: ${line}` },
      ];
    }
  });
}

/** Removes the lines of every version from the files of every shell. */
export function removeLines(user: User): FileChange[] {
  return listLoadingFiles(user).flatMap((file): FileChange[] => {
    const change = removeFrom(file);
    if (change?.kind === 'failed') return [change];
    const kept = { kind: 'kept', message: `${file} still loads Flyball: remove that line yourself` } as const;
    return [...(change ? [change] : []), ...(loadsFlyball(file) ? [kept] : [])];
  });
}

/** Whether a new interactive shell loads one of the scripts. The line of a deleted installation does not count. */
export function isShellSetUp(shell: Shell, user: User): boolean {
  const [file = ''] = filesOf(shell, user);
  const scripts = listScripts(file);
  return scripts.length === 0 ? loadsFlyball(file) : scripts.some((script) => script !== undefined);
}

/** Lists the startup files, of any shell, that load one of the scripts. */
function listLoadingFiles(user: User): string[] {
  const inHome = ['.bashrc', ...BASH_LOGIN_FILES, ...ZSH_FILES].map((name) => join(user.home, name));
  return [...new Set([...inHome, ...filesOf('zsh', user), ...filesOf('fish', user)])].filter(loadsFlyball);
}

/** Lists the shell's startup files, beginning with the one that an interactive shell reads. */
function filesOf(shell: Shell, { home, env }: User): string[] {
  switch (shell) {
    case 'bash': {
      // A login shell, which every terminal on macOS starts, reads only the first of these that exists.
      const login = BASH_LOGIN_FILES.find((name) => existsSync(join(home, name))) ?? '.profile';
      return [join(home, '.bashrc'), join(home, login)];
    }
    case 'zsh': {
      // Ask zsh, because ~/.zshenv may set ZDOTDIR without exporting it.
      const folder = lastLineOf('zsh', ['-c', 'set +u; print -rl "" "$ZDOTDIR"'], env) || home;
      return ZSH_FILES.map((name) => join(folder, name));
    }
    case 'fish':
      return [join(env.XDG_CONFIG_HOME || join(home, '.config'), 'fish/conf.d/flyball.fish')];
  }
}

/** Returns the last line of a program's output, or '' if it cannot be run. */
function lastLineOf(program: string, args: readonly string[], env: NodeJS.ProcessEnv): string {
  const { stdout } = spawnSync(program, args, {
    env,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
    timeout: PROGRAM_TIMEOUT_MS,
  });
  return stdout?.split('\n').at(-2) ?? '';
}

function read(file: string, encoding: BufferEncoding): string {
  return attempt(() => (statSync(file).isFile() ? readFileSync(file, encoding) : '')) ?? '';
}

function loadsFlyball(file: string): boolean {
  return ANY_LINE.test(read(file, BYTES));
}

/** Returns the real paths of the scripts that a file loads. Version 0.6 did not resolve links. */
function listScripts(file: string): (string | undefined)[] {
  return [...read(file, 'utf8').matchAll(LINE)].map(([, word = '']) =>
    attempt(() => realpathSync(word.slice(1, -1).replaceAll(`'\\''`, "'"))),
  );
}

function removeFrom(file: string): FileChange | undefined {
  const before = read(file, BYTES);
  const after = withoutLines(before);
  if (after === before) return undefined;
  const isOwnFile = before.startsWith('[') || basename(file) === 'flyball.fish';
  const isDeleted = after === '' && isOwnFile && !lstatSync(file).isSymbolicLink();
  const backup = `${file}.flyball-backup`;
  try {
    if (!isDeleted) {
      // Writing in place preserves links and permissions. If that fails, as on a full disk, the backup remains.
      copyFileSync(file, backup);
      writeFileSync(file, after, BYTES);
    }
    rmSync(isDeleted ? file : backup);
    return { kind: 'changed', message: isDeleted ? `removed ${file}` : `removed a line from ${file}` };
  } catch (error) {
    if (read(file, BYTES) !== before)
      return { kind: 'failed', message: `${describeFailure(file, error)}: restore it from ${backup}` };
    attempt(() => rmSync(backup));
    return undefined;
  }
}

/** Undoes the appends, the last one first. */
function withoutLines(text: string): string {
  let rest = text.replaceAll(FORMER_LINE, '');
  for (const { 0: line, index } of [...rest.matchAll(LINE)].reverse()) {
    const [head, tail] = [rest.slice(0, index), rest.slice(index + line.length + 1)];
    // If the file did not end with a newline, text that was added since must still begin on a line of its own.
    rest = head + (/[^\n]$/.test(head) && tail !== '' ? '\n' : '') + tail;
  }
  return rest;
}

function describeFailure(file: string, error: unknown): string {
  return `failed to write ${file} (${(error as NodeJS.ErrnoException).code})`;
}
