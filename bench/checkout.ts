// Provides a built checkout of another commit, to compare this one with.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The folder of this checkout. */
export const ROOT = fileURLToPath(new URL('..', import.meta.url));

const folders: string[] = [];

function removeFolders(): void {
  // Retry, because a process that was just killed may still write to its folder.
  for (const folder of folders) rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
}

/** Creates a folder that is removed when this process exits. */
export function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-bench-'));
  // Register late, so that the listeners which kill processes run first.
  if (folders.push(folder) === 1) process.once('exit', removeFolders);
  return folder;
}

/** Returns the folder of a built checkout. `base` is such a folder, or a commit to build in a temporary one. */
export function checkOut(base: string): string {
  if (existsSync(join(base, 'dist/bundle'))) return resolve(base);
  const folder = temporaryFolder();
  const archive = join(folder, 'source.tar');
  execFileSync('git', ['archive', '--output', archive, base], { cwd: ROOT });
  execFileSync('tar', ['-xf', archive], { cwd: folder });
  execFileSync('make', ['build'], { cwd: folder });
  // Without the installed peers, that commit's benchmarks would print no ratios against them.
  symlinkSync(join(ROOT, '.cache'), join(folder, '.cache'));
  return folder;
}
