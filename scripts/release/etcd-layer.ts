// The only layer of the etcd image: the program that scripts/etcd builds from etcd's own sources, with its licences and SBOM.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type BundledPackage, readNotices, toLicenseText } from '../bundle/bundled-packages.ts';
import { SBOM_FILE, toComponent, toSbomText } from '../bundle/sbom.ts';
import type { Architecture } from './platforms.ts';
import { ETCD_VERSION } from './version.ts';

export const ETCD_PROGRAM = '/usr/local/bin/etcd';

/** The folder of the licences and the SBOM. */
export const ETCD_DOCS = '/usr/share/doc/etcd';

/** Creates the layer in `directory`. Needs Go. */
export function createEtcdLayer(directory: string, arch: Architecture): void {
  const program = run(join(import.meta.dirname, '../etcd'), arch);
  cpSync(program, join(directory, ETCD_PROGRAM));
  const modules = findModules(program);
  const docs = join(directory, ETCD_DOCS);
  mkdirSync(docs, { recursive: true });
  writeFileSync(join(docs, 'licenses.txt'), toLicenseText(modules));
  const etcd = { name: 'etcd', version: ETCD_VERSION, license: 'Apache-2.0' };
  writeFileSync(join(docs, SBOM_FILE), toSbomText(etcd, modules.map(toComponent)));
}

/** The modules that Go has linked into a program, and its standard library. */
function findModules(program: string): BundledPackage[] {
  const info = run('go', 'version', '-m', program);
  const modules = [...info.matchAll(/^\tdep\t(\S+)\t(\S+)/gm)].map(([, name = '', version = '']) => {
    const { Dir }: { Dir: string } = JSON.parse(run('go', 'mod', 'download', '-json', `${name}@${version}`));
    return { name, version, folder: Dir };
  });
  const stdlib = {
    name: 'stdlib',
    version: /: go(\S+)/.exec(info)?.[1] ?? '',
    folder: run('go', 'env', 'GOROOT'),
  };
  return [...modules, stdlib].map(({ name, version, folder }) => ({
    registry: 'golang',
    name,
    version,
    license: undefined,
    notices: readNotices(folder),
  }));
}

function run(program: string, ...words: readonly string[]): string {
  return execFileSync(program, words, { cwd: tmpdir(), encoding: 'utf8' }).trim();
}
