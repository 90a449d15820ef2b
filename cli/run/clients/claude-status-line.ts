// Gives Claude Code a status line for one session with `--settings`, so that the user's files stay unchanged.

import { mkdtempSync, rmSync, unlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { attempt } from '../../../core/common/attempt.ts';
import { CLAUDE_CODE, clientOfWord } from '../../../lib/agent-env/clients.ts';
import { replaceFileSync } from '../../../lib/state-file/replace-file.ts';
import { programAt, withOptions } from '../../capture/started-program.ts';
import { readText } from '../../command/local-files.ts';
import { toShellWord } from '../../command/shell-word.ts';
import type { StatusLine } from '../../terminal/overlay.ts';
import { findMainFolder } from '../project.ts';
import type { StartedCommand } from './client-setup.ts';

/** Claude Code starts a shell for each refresh. */
const REFRESH_SECONDS = 2;

/** With these options there is no status line, or the user's `--settings` would replace Flyball's. */
const CONFLICTING = /^(?:-p|--print|--bare|--safe-mode|--settings(?:=.*)?)$/s;

/** Some subcommands are recognized only as the first argument, so no option may be put before one. */
const SUBCOMMAND = /^\w[\w-]*$/;

export type ClaudeStatusLine = StatusLine & {
  /** The command line that shows the status line. */
  readonly words: readonly string[];
  remove(): void;
};

/** Returns undefined unless the command starts a session of Claude Code that has no status line. Never throws. */
export function openStatusLine({ words, env }: StartedCommand, cwd = '.'): ClaudeStatusLine | undefined {
  const at = programAt(words) ?? words.length;
  const [program = '', ...args] = words.slice(at);
  if (clientOfWord(program) !== CLAUDE_CODE) return undefined;
  if (SUBCOMMAND.test(args[0] ?? '') || args.some((word) => CONFLICTING.test(word))) return undefined;
  const folder = attempt(() =>
    hasOwnStatusLine(env, resolve(cwd)) ? undefined : mkdtempSync(resolve(tmpdir(), 'flyball-status-')),
  );
  if (folder === undefined) return undefined;
  const [file, receipt] = [join(folder, 'text'), join(folder, 'read')];
  const command = `: >${toShellWord(receipt)}; exec cat ${toShellWord(file)}`;
  const settings = { statusLine: { type: 'command', command, refreshInterval: REFRESH_SECONDS } };
  /** Undefined after a failed write, so that messages become banners. */
  let written: string | undefined;
  return {
    words: withOptions(words, at, ['--settings', JSON.stringify(settings)]),
    write: (text) => {
      if (text === written) return;
      written = attempt(() => {
        replaceFileSync(file, text);
        return text;
      });
    },
    wasRead: () =>
      attempt(() => {
        unlinkSync(receipt);
        return written !== undefined;
      }) ?? false,
    remove: () => attempt(() => rmSync(folder, { recursive: true, force: true })),
  };
}

/** Managed settings need no check, because they take precedence over `--settings`. */
function hasOwnStatusLine({ HOME = '', CLAUDE_CONFIG_DIR }: NodeJS.ProcessEnv, cwd: string): boolean {
  const parents = [cwd];
  for (let at = cwd; at !== dirname(at); at = dirname(at)) parents.push(dirname(at));
  // In a worktree, Claude Code also reads the local settings of the main checkout.
  return [...parents, ...parents.flatMap((folder) => findMainFolder(folder) ?? [])]
    .map((folder) => join(folder, '.claude'))
    .concat(CLAUDE_CONFIG_DIR || join(HOME, '.claude'))
    .flatMap((folder) => [join(folder, 'settings.json'), join(folder, 'settings.local.json')])
    .some((file) => /"statusLine"\s*:/.test(readText(file)));
}
