// The libraries that the image takes from the system that builds it, and how the SBOM names them.

import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync, realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { parseEnv } from 'node:util';
import type { Component } from '../bundle/sbom.ts';

/** The licences of glibc and of GCC's runtime, by file name. dpkg does not record licences. */
const LICENSES = [
  [/^(?:ld-linux|lib(?:c|m|dl|pthread|rt)\.)/, 'LGPL-2.1-or-later'],
  [/^lib(?:atomic|gcc_s|stdc\+\+)\./, 'GPL-3.0-or-later WITH GCC-exception-3.1'],
] as const;

type Release = { readonly name: string; readonly version: string };
type DebianPackage = Release & {
  readonly arch: string;
  readonly source: string;
  readonly sourceVersion: string;
};

export type SystemLibrary = {
  /** The path from which Node loads the library in the image. */
  readonly path: string;
  /** The library's path on the build machine. */
  readonly file: string;
  /** Its package and that package's copyright file, if it comes from one. */
  readonly owner?: DebianPackage & { readonly copyrightFile: string };
};

/** The output format for the `--show` option of dpkg-query and dpkg-deb. */
export const SHOW_FORMAT = `--showformat=${[
  'Package',
  'Version',
  'Architecture',
  'source:Package',
  'source:Version',
]
  .map((field) => `\${${field}}`)
  .join(' ')}`;

/** The owner of a library, from what `SHOW_FORMAT` prints. The package's files are below `root`. */
export function toOwner(shown: string, root: string): NonNullable<SystemLibrary['owner']> {
  const [name = '', version = '', arch = '', source = '', sourceVersion = ''] = shown.split(' ');
  return {
    name,
    version,
    arch,
    source,
    sourceVersion,
    copyrightFile: join(root, 'usr/share/doc', name, 'copyright'),
  };
}

/**
 * The libraries of the Node that runs this script.
 *
 * @throws Error if a library is not installed on the system.
 */
export function findSystemLibraries(): SystemLibrary[] {
  // The image has neither LD_LIBRARY_PATH nor LD_PRELOAD, so its loader would not find what they select.
  const listed = execFileSync('ldd', [process.execPath], {
    encoding: 'utf8',
    env: { PATH: process.env.PATH },
  });
  const [missing] = /\S+(?= => not found)/.exec(listed) ?? [];
  if (missing !== undefined)
    throw new Error(
      `Node finds ${missing} only through LD_LIBRARY_PATH, which the image does not have\nhint: install the system's package of that library`,
    );
  const paths = listed.match(/\/\S+/g) ?? [];
  // The image has no ld.so.conf either, so a library from a folder such as /opt/gcc/lib must go beside the C library.
  const folder = dirname(paths.find((path) => basename(path).startsWith('libc.')) ?? '/lib/libc.so');
  return paths.map((found) => {
    const path = basename(found).startsWith('ld-') ? found : join(folder, basename(found));
    const file = realpathSync(found);
    // Where /lib is a link to /usr/lib, dpkg may know the file under either path.
    const [name] = /^\S+(?=: \/)/m.exec(askDpkg('--search', file, file.replace(/^\/usr/, ''))) ?? [];
    return {
      path,
      file,
      ...(name !== undefined && { owner: toOwner(askDpkg('--show', SHOW_FORMAT, name), '/') }),
    };
  });
}

/**
 * Returns one SBOM component per library, with its hash. A library from a package gets that package's name and version,
 * by which scanners find advisories. The distribution is listed too.
 */
export function describeSystemLibraries(files: readonly SystemLibrary[]): Component[] {
  const system = files.some(({ owner }) => owner !== undefined) ? readSystem() : undefined;
  const libraries = files.map(({ path, file, owner }): Component => {
    const [, expression] = LICENSES.find(([pattern]) => pattern.test(basename(path))) ?? [];
    return {
      type: 'library',
      name: basename(path),
      purl: `pkg:generic/${encodeURIComponent(basename(path))}`,
      ...(owner && system && toDebianNames(owner, system)),
      ...(expression !== undefined && { licenses: [{ expression }] }),
      hashes: [{ alg: 'SHA-256', content: createHash('sha256').update(readFileSync(file)).digest('hex') }],
      properties: [{ name: 'flyball:path', value: path }],
    };
  });
  return system === undefined ? libraries : [...libraries, { type: 'operating-system', ...system }];
}

/** Describes where to get the source code of these libraries, as their licences require. */
export function describeSources(files: readonly SystemLibrary[]): string {
  const lines = files.map(({ path, owner }) => {
    if (owner === undefined) return `${path}: from the system that built this image`;
    const { source, sourceVersion } = owner;
    const system = readSystem().name;
    const url = `https://snapshot.debian.org/package/${source}/${encodeURIComponent(sourceVersion)}/`;
    return `${path}: ${system} source package ${source} ${sourceVersion}${system === 'debian' ? `, ${url}` : ''}`;
  });
  const head =
    'These libraries are unmodified and dynamically linked, and are under the LGPL or the GPL. Their source code:';
  return [head, '', ...lines, ''].join('\n');
}

function toDebianNames(
  { name, version, arch, source }: DebianPackage,
  system: Release,
): Release & { purl: string } {
  const release = [name, version].map(encodeURIComponent).join('@');
  const qualifiers = `arch=${arch}&distro=${system.name}-${system.version}&upstream=${encodeURIComponent(source)}`;
  return { name, version, purl: `pkg:deb/${system.name}/${release}?${qualifiers}` };
}

/** Runs a dpkg query. Returns an empty string if dpkg is not installed. */
function askDpkg(...words: readonly string[]): string {
  return spawnSync('dpkg-query', words, { encoding: 'utf8' }).stdout ?? '';
}

function readSystem(): Release {
  const { ID = 'debian', VERSION_ID = 'sid' } = parseEnv(readFileSync('/etc/os-release', 'utf8'));
  return { name: ID, version: VERSION_ID };
}
