// The layer below every image of ours: Node, the libraries that it needs, and nothing else.

import { chmodSync, cpSync, mkdirSync, realpathSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { findSystemLibraries } from './system-libraries.ts';

/** Creates the layer in `directory`, from the Node that runs this script. */
export function createNodeLayer(directory: string): void {
  copy(process.execPath, join(directory, 'usr/local/bin/node'));
  for (const library of findSystemLibraries()) copy(realpathSync(library), join(directory, library));
  mkdirSync(join(directory, 'etc'), { recursive: true });
  mkdirSync(join(directory, 'tmp'), { recursive: true });
  // Set the mode afterwards, because the builder's umask would apply to mkdir.
  chmodSync(join(directory, 'tmp'), 0o1777);
  writeFileSync(join(directory, 'etc/nsswitch.conf'), 'hosts: files dns\n');
  writeFileSync(join(directory, 'etc/passwd'), 'nobody:x:65534:65534:nobody:/:/\n');
}

function copy(from: string, to: string): void {
  mkdirSync(dirname(to), { recursive: true });
  cpSync(from, to);
}
