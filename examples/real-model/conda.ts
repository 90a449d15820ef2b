// Installs programs from conda-forge into `.cache/` of this checkout, with the package client that the user has.

import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';
import { lastLine, runToEnd } from './child.ts';

/** The folder for everything that the demo and its tests install. */
export const CACHE = join(import.meta.dirname, '../../.cache/real-model');

const CLIENTS = ['micromamba', 'mamba', 'conda'];

/** A conda-forge package. Its CPU build is installed. */
export type CondaPackage = { readonly name: string; readonly version: string };

/** Returns the path at which a program of this package is installed. */
export function programOf({ name }: CondaPackage, program: string): string {
  return join(CACHE, name, 'bin', program);
}

/** Whether this version was installed completely. */
export function isInstalled({ name, version }: CondaPackage): boolean {
  return existsSync(markerOf(name)) && readFileSync(markerOf(name), 'utf8') === version;
}

/**
 * Installs the package if it is missing.
 *
 * @throws Error with a one-line message on failure.
 */
export async function install(wanted: CondaPackage, say: (line: string) => void): Promise<void> {
  if (isInstalled(wanted)) return;
  const { name, version } = wanted;
  const client = CLIENTS.map(findOnPath).find((file) => file !== undefined);
  if (client === undefined) throw new Error(`cannot install ${name} without micromamba, mamba or conda`);
  say(`Installing ${name} ${version} from conda-forge into .cache/real-model`);
  const prefix = join(CACHE, name);
  const downloads = join(CACHE, 'downloads');
  for (const leftover of [prefix, downloads]) rmSync(leftover, { recursive: true, force: true });
  mkdirSync(downloads, { recursive: true });
  const channel = ['--override-channels', '--channel', 'conda-forge'];
  const { code, stderr } = await runToEnd({
    file: client,
    args: ['create', '--yes', '--quiet', '--prefix', prefix, ...channel, `${name}=${version}=cpu*`],
    // Override the home folder, because conda clients write to it regardless of their settings. The client still reads
    // the user's mirrors and proxies.
    env: {
      ...findUserSettings(),
      ...process.env,
      HOME: downloads,
      CONDA_PKGS_DIRS: join(downloads, 'packages'),
    },
  });
  rmSync(downloads, { recursive: true, force: true });
  if (code !== 0) throw new Error(`${client} could not install ${name} ${version} (${lastLine(stderr)})`);
  writeFileSync(markerOf(name), version);
}

/** The path of the first program of this name on PATH. */
export function findOnPath(program: string): string | undefined {
  const folders = (process.env.PATH ?? '').split(delimiter).filter((folder) => folder !== '');
  return folders.map((folder) => join(folder, program)).find((file) => existsSync(file));
}

function findUserSettings(): NodeJS.ProcessEnv {
  const files = { CONDARC: join(homedir(), '.condarc'), MAMBARC: join(homedir(), '.mambarc') };
  return Object.fromEntries(Object.entries(files).filter(([, file]) => existsSync(file)));
}

function markerOf(name: string): string {
  return join(CACHE, name, '.installed');
}
