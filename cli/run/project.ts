// Names the project of a run, for the usage history.

import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { attempt } from '../../core/common/attempt.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';

const MAX_NAME = 64;
const MAX_LINK_BYTES = 8_192;

/**
 * Returns the folder name of the Git repository around `folder`, or else that of `folder`; '' if it was deleted. The
 * search ends below the home folder, because a repository of dotfiles there would contain every project.
 */
export function findProject(
  { HOME = '/' }: NodeJS.ProcessEnv,
  folder = attempt(() => process.cwd()),
): string {
  if (folder === undefined) return '';
  const home = attempt(() => realpathSync(HOME));
  for (let at = folder; at !== home && at !== dirname(at); at = dirname(at))
    if (existsSync(join(at, '.git'))) return toName(attempt(() => findMainFolder(at)) ?? at);
  return toName(folder);
}

/**
 * Returns the folder of the repository if `tree` is a linked worktree. A submodule has no `commondir`.
 * @throws If one of Git's files cannot be read.
 */
export function findMainFolder(tree: string): string | undefined {
  const own = followLink(tree, '.git');
  const common = own && followLink(own, 'commondir');
  if (!common) return undefined;
  // The repository is `shop/.git`, or a bare one such as `shop/.bare` or `shop.git`.
  return /^\.(?:git|bare)$/.test(basename(common)) ? dirname(common) : common.replace(/\.git$/, '');
}

/** Reads a file in which Git keeps a path, which may be relative to the file's folder. */
function followLink(folder: string, name: string): string | undefined {
  const file = join(folder, name);
  const stats = statSync(file, { throwIfNoEntry: false });
  if (!stats?.isFile() || stats.size > MAX_LINK_BYTES) return undefined;
  return resolve(folder, readFileSync(file, 'utf8').replace(/^gitdir: |\r?\n$/g, ''));
}

function toName(folder: string): string {
  // macOS may return accented letters decomposed, which a typed search would not match.
  return toPrintable((basename(folder) || folder).normalize(), MAX_NAME);
}
