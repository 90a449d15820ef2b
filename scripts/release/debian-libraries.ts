// Downloads Node's libraries for any architecture from this machine's Debian archive, so that both images have the
// newest security updates regardless of what is installed here. apt checks the archive's signatures, and does not need
// root for this.

import { execFileSync } from 'node:child_process';
import { globSync, mkdirSync, readdirSync, readlinkSync, realpathSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { SHOW_FORMAT, type SystemLibrary, toOwner } from '../image/system-libraries.ts';
import type { Architecture } from './platforms.ts';

const LAYOUTS = {
  amd64: { folder: '/lib/x86_64-linux-gnu', loader: '/lib64/ld-linux-x86-64.so.2' },
  arm64: { folder: '/lib/aarch64-linux-gnu', loader: '/lib/ld-linux-aarch64.so.1' },
} as const;

/** Downloads and unpacks the packages in the new folder `work`. */
export function fetchDebianLibraries(arch: Architecture, work: string): SystemLibrary[] {
  const { folder, loader } = LAYOUTS[arch];
  const inFolder = (...names: string[]): string[] => names.map((name) => join(folder, name));
  const pathsByPackage = {
    libc6: [loader, ...inFolder('libc.so.6', 'libdl.so.2', 'libm.so.6', 'libpthread.so.0')],
    libatomic1: inFolder('libatomic.so.1'),
    'libgcc-s1': inFolder('libgcc_s.so.1'),
    'libstdc++6': inFolder('libstdc++.so.6'),
  };
  const root = join(work, 'root');
  const unpack = openArchive(arch, work, root);
  const libraries = Object.entries(pathsByPackage).flatMap(([name, paths]) => {
    const owner = toOwner(unpack(name), root);
    return paths.map((path) => {
      const [file] = globSync(`{,usr/}${folder.slice(1)}/${basename(path)}`, { cwd: root });
      if (file === undefined) throw new Error(`the package ${name} for ${arch} lacks ${basename(path)}`);
      return { path, file: realpathSync(join(root, file)), owner };
    });
  });
  // The documentation of each GCC library is a link to that of a package such as gcc-12-base.
  const docs = join(root, 'usr/share/doc');
  const links = readdirSync(docs, { withFileTypes: true }).filter((entry) => entry.isSymbolicLink());
  for (const name of new Set(links.map((link) => readlinkSync(join(docs, link.name))))) unpack(name);
  return libraries;
}

/** Reads the package lists. Returns a function that unpacks a package into `root`, and returns its `SHOW_FORMAT`. */
function openArchive(arch: Architecture, work: string, root: string): (name: string) => string {
  mkdirSync(join(work, 'lists/partial'), { recursive: true });
  const settings = [
    // Disable the system's apt hooks, which would act on the system's own package lists and cache.
    '#clear APT::Update;',
    '#clear APT::Architectures;',
    `APT::Architecture "${arch}"; APT::Architectures { "${arch}"; };`,
    `Dir::State "${work}"; Dir::State::status "/dev/null"; Dir::Cache "${work}";`,
    'Acquire::Languages "none";',
  ];
  writeFileSync(join(work, 'apt.conf'), `${settings.join('\n')}\n`);
  const run = (program: string, ...words: string[]): string =>
    execFileSync(program, words, { cwd: work, encoding: 'utf8', stdio: 'pipe' });
  run('apt-get', '--config-file', 'apt.conf', 'update');
  return (name) => {
    run('apt-get', '--config-file', 'apt.conf', 'download', name);
    const file = readdirSync(work).find((each) => each.startsWith(`${name}_`)) ?? name;
    run('dpkg-deb', '--extract', file, root);
    return run('dpkg-deb', '--show', SHOW_FORMAT, file);
  };
}
