// Starts an image from its layers without a container engine, to show that it has everything that it needs.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { findExecutable } from '../../cli/command/local-files.ts';
import type { Image } from './oci-image.ts';

/**
 * Runs the image's command with `--version`, in the new directory `root`, which must be on the layers' file system.
 * Returns a line for the user. Where user namespaces are unavailable, that line says that the image was not started.
 *
 * @throws Error if the image does not start.
 */
export function startLayers(
  { name, layers, command }: Pick<Image, 'name' | 'layers' | 'command'>,
  root: string,
): string {
  const unshare = findExecutable('unshare', process.env.PATH) ?? 'unshare';
  const runIn = (directory: string, words: readonly string[]) =>
    spawnSync(unshare, ['--map-root-user', `--root=${directory}`, ...words], { env: {}, encoding: 'utf8' });
  if (runIn('/', [unshare, '--version']).status !== 0)
    return `warning: did not check that ${name} starts, because "unshare --map-root-user" fails on this machine`;
  mkdirSync(root);
  execFileSync('cp', ['--archive', '--link', ...layers.map((layer) => `${layer}/.`), root]);
  const { status, stdout, stderr } = runIn(root, [...command, '--version']);
  if (status !== 0)
    throw new Error(
      `${name} does not start: ${stderr.trim()}\nhint: the image has no /etc/ld.so.conf, so Node's libraries must be in the system's default directories`,
    );
  return `${name} starts: ${stdout.trim()}`;
}
