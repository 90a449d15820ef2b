// Finds kind, kubectl and helm, or explains how to install them.

import { join } from 'node:path';
import { findExecutable } from '../../../cli/command/local-files.ts';
import { runProgram } from '../program.ts';

const INSTALL_GUIDES = {
  kind: 'https://kind.sigs.k8s.io/docs/user/quick-start/#installation',
  kubectl: 'https://kubernetes.io/docs/tasks/tools/',
  helm: 'https://helm.sh/docs/intro/install/',
} as const;
const CLIENTS = ['kind', 'kubectl', 'helm'] as const;

/** Before 0.27, kind cannot load images into containerd 2, which current node images have. */
const MIN_KIND_MINOR = 27;

const KUBE_PROGRAMS = join(import.meta.dirname, '../../../scripts/kube-programs');

/**
 * Resolves to a PATH that has all three programs, preferring the user's own. Where conda is installed, it provides a
 * missing kubectl or helm. Rejects if a program is still missing, or if kind is too old.
 */
export async function findClientPath(env: NodeJS.ProcessEnv): Promise<string> {
  const own = env.PATH ?? '';
  const needsConda = missingFrom(own).length > 0 && !missingFrom(own).includes('kind');
  const path = needsConda ? [own, ...(await installWithConda(env))].join(':') : own;
  const missing = missingFrom(path);
  if (missing.length > 0) {
    const guides = missing.map((client) => `\n  ${INSTALL_GUIDES[client]}`).join('');
    const hint = `hint: run \`brew install ${missing.join(' ')}\`, or see${guides}`;
    throw new Error(`${missing.join(', ')} not found in PATH\n${hint}`);
  }
  const minor = /^kind v0\.(\d+)/.exec(await runProgram('kind', ['version'], { env }))?.[1];
  if (minor !== undefined && Number(minor) < MIN_KIND_MINOR)
    throw new Error(
      `kind 0.${minor} is too old\nhint: install 0.${MIN_KIND_MINOR} or later: ${INSTALL_GUIDES.kind}`,
    );
  return path;
}

/** Returns `path` without the folders that provide none of the three programs. */
export function toShortPath(path: string): string {
  const folders = path.split(':');
  const used = CLIENTS.map((client) => folders.findIndex((folder) => findExecutable(client, folder)));
  return folders.filter((_folder, at) => used.includes(at)).join(':');
}

function missingFrom(path: string): readonly (typeof CLIENTS)[number][] {
  return CLIENTS.filter((client) => findExecutable(client, path) === undefined);
}

/** Resolves to the folder of the installed programs, or to none if they cannot be installed. */
function installWithConda(env: NodeJS.ProcessEnv): Promise<readonly string[]> {
  // conda-forge has fewer versions than kind.
  return runProgram(KUBE_PROGRAMS, [], { env: { ...env, KUBE: '' } }).then(
    (folder) => [folder.trim()],
    () => [],
  );
}
