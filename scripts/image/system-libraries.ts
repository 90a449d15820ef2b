// The libraries that the image takes from the system that builds it, and how the SBOM names them.

import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync, realpathSync } from 'node:fs';
import { basename } from 'node:path';
import { parseEnv } from 'node:util';
import type { Component } from '../bundle/sbom.ts';

/** Those of glibc and of GCC's runtime, by file name. dpkg does not record licences. */
const LICENSES = [
  [/^(?:ld-linux|lib(?:c|m|dl|pthread|rt)\.)/, 'LGPL-2.1-or-later'],
  [/^lib(?:atomic|gcc_s|stdc\+\+)\./, 'GPL-3.0-or-later WITH GCC-exception-3.1'],
] as const;

/** The paths under which the Node that runs this script loads its libraries. */
export function findSystemLibraries(): string[] {
  return execFileSync('ldd', [process.execPath], { encoding: 'utf8' }).match(/\/\S+/g) ?? [];
}

/**
 * One component for each of these files, with its hash. Where dpkg knows the file, it has the name and version of its
 * package, by which scanners find advisories, and the distribution is listed too.
 */
export function describeSystemLibraries(paths: readonly string[]): Component[] {
  const files = paths.map((path) => ({ path, owner: findOwner(realpathSync(path)) }));
  const system = files.some(({ owner }) => owner !== undefined) ? readSystem() : undefined;
  const libraries = files.map(({ path, owner }): Component => {
    const [, expression] = LICENSES.find(([pattern]) => pattern.test(basename(path))) ?? [];
    return {
      type: 'library',
      name: basename(path),
      purl: `pkg:generic/${encodeURIComponent(basename(path))}`,
      ...(owner && system && toDebianNames(owner, system)),
      ...(expression !== undefined && { licenses: [{ expression }] }),
      hashes: [{ alg: 'SHA-256', content: createHash('sha256').update(readFileSync(path)).digest('hex') }],
      properties: [{ name: 'flyball:path', value: path }],
    };
  });
  return system === undefined ? libraries : [...libraries, { type: 'operating-system', ...system }];
}

type Release = { readonly name: string; readonly version: string };
type DebianPackage = Release & { readonly arch: string; readonly source: string };

function toDebianNames(
  { name, version, arch, source }: DebianPackage,
  system: Release,
): Release & { purl: string } {
  const release = [name, version].map(encodeURIComponent).join('@');
  const qualifiers = `arch=${arch}&distro=${system.name}-${system.version}&upstream=${encodeURIComponent(source)}`;
  return { name, version, purl: `pkg:deb/${system.name}/${release}?${qualifiers}` };
}

function findOwner(file: string): DebianPackage | undefined {
  // Where /lib is a link to /usr/lib, dpkg may know the file under either path.
  const [owner] = /^\S+(?=: \/)/m.exec(askDpkg('--search', file, file.replace(/^\/usr/, ''))) ?? [];
  if (owner === undefined) return undefined;
  const format = ['Package', 'Version', 'Architecture', 'source:Package'].map((field) => `\${${field}}`);
  const shown = askDpkg('--show', `--showformat=${format.join(' ')}`, owner);
  const [name = '', version = '', arch = '', source = ''] = shown.split(' ');
  return { name, version, arch, source };
}

/** Empty if the system has no dpkg. */
function askDpkg(...words: readonly string[]): string {
  return spawnSync('dpkg-query', words, { encoding: 'utf8' }).stdout ?? '';
}

function readSystem(): Release {
  const { ID = 'debian', VERSION_ID = 'sid' } = parseEnv(readFileSync('/etc/os-release', 'utf8'));
  return { name: ID, version: VERSION_ID };
}
