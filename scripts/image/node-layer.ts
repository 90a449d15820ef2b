// The base layer of our images: Node, the libraries that it needs, their licences, and nothing else.

import { chmodSync, cpSync, existsSync, globSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describeSources, findSystemLibraries, type SystemLibrary } from './system-libraries.ts';

/** The files of Node for one platform. */
export type NodeFiles = { readonly program: string; readonly license: string };

/** Where the images have Node. */
export const NODE_PROGRAM = '/usr/local/bin/node';

/** The common licence texts, to which the copyright files of Debian packages refer. */
const COMMON_LICENSES = ['GPL-3', 'LGPL-2.1'].map((name) => `/usr/share/common-licenses/${name}`);

/** Creates the layer in `directory`, by default from the Node that runs this script. */
export function createNodeLayer(
  directory: string,
  node: NodeFiles = findOwnNode(),
  libraries: readonly SystemLibrary[] = findSystemLibraries(),
): void {
  const copy = (from: string, to: string): void => cpSync(from, join(directory, to), { dereference: true });
  copy(node.program, NODE_PROGRAM);
  copy(node.license, 'usr/share/doc/node/LICENSE');
  for (const { path, file, owner } of libraries) {
    copy(file, path);
    // A toolchain may have installed its libraries with any mode.
    chmodSync(join(directory, path), 0o755);
    // The copyright file may be missing, because minimal systems are installed without documentation.
    if (owner && existsSync(owner.copyrightFile))
      copy(owner.copyrightFile, `usr/share/doc/${owner.name}/copyright`);
  }
  for (const file of COMMON_LICENSES.filter(existsSync)) copy(file, file);
  writeFileSync(join(directory, 'usr/share/doc/sources.txt'), describeSources(libraries));
  mkdirSync(join(directory, 'etc'), { recursive: true });
  // Create these folders, because a new Docker volume inherits the mode of its mount point.
  for (const folder of ['tmp', 'var/lib/flyball']) {
    mkdirSync(join(directory, folder), { recursive: true });
    // Set the mode afterwards, because the builder's umask would apply to mkdir.
    chmodSync(join(directory, folder), 0o1777);
  }
  writeFileSync(join(directory, 'etc/nsswitch.conf'), 'hosts: files dns\n');
  writeFileSync(join(directory, 'etc/passwd'), 'nobody:x:65534:65534:nobody:/:/\n');
}

function findOwnNode(): NodeFiles {
  if (process.platform !== 'linux')
    throw new Error(`cannot put the Node of ${process.platform} into an image: run this on Linux`);
  // The `node` package installs a platform-specific package, and only that one contains the licence.
  const root = join(import.meta.dirname, '../..');
  const [license] = globSync('node_modules/{node/node_modules/,}node-linux-*/LICENSE', {
    cwd: root,
  });
  if (license === undefined) throw new Error("Node's licence is not in node_modules: run make clean install");
  return { program: process.execPath, license: join(root, license) };
}
