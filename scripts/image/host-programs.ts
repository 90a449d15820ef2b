// The programs of the user's machine that build and deliver images.

import { spawnSync } from 'node:child_process';
import { findExecutable } from '../../cli/command/local-files.ts';

/** Whether the program is in PATH. */
export function isInstalled(program: string): boolean {
  return findExecutable(program, process.env.PATH) !== undefined;
}

/**
 * Runs a program on this terminal, so that the user sees its progress and its errors.
 *
 * @throws Error that ends with `hint`, if the program fails.
 */
export function runVisibly(
  program: string,
  args: readonly string[],
  { hint = '', env = process.env } = {},
): void {
  if (spawnSync(program, args, { stdio: 'inherit', env }).status !== 0)
    throw new Error(`${program} ${args[0]} failed${hint && `\nhint: ${hint}`}`);
}
