// The environment of a command whose calls are captured, and the temporary folder with the files that it names.

import { chmodSync, lstatSync, mkdirSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import type { Captured } from '../../sidecar/capture/captured.ts';
import { writeHookFolder } from '../../sidecar/capture/hook-folder.ts';
import { readCertificates } from '../../sidecar/upstream/pod-cas.ts';
import {
  HOOK_FOLDER_PREFIX,
  hookVariables,
  type TrustVariable,
  trustVariables,
  tunnelVariables,
} from '../../wire/capture-variables.ts';
import { withDirectHosts } from '../../wire/forward-proxy.ts';
import { findSystemRoots } from './capture-setting.ts';

const OTHERS_WRITE = 0o022;

export type CaptureEnvironment = {
  readonly env: NodeJS.ProcessEnv;
  /** Removes the folder. Programs that start later run without hooks. Never throws. */
  remove(): void;
};

/**
 * Adds to the command's `env`. The hooks of an outer run are left out: they still capture the calls of this run's
 * sidecar. Throws the system's error if the files cannot be written.
 */
export function withCapture(
  env: NodeJS.ProcessEnv,
  captured: Captured,
  isNodeOld: boolean,
): CaptureEnvironment {
  const folder = mkdtempSync(join(findOwnTemporaryFolder(), HOOK_FOLDER_PREFIX));
  const remove = (): void => {
    try {
      rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
    } catch {
      // Python may have left compiled files there as another user.
    }
  };
  try {
    chmodSync(folder, 0o755);
    const isAll = captured.mode === 'all';
    const trust = isAll ? [...trustVariables(env, folder)] : [];
    writeHookFolder(folder, captured, new Map(trust.map(([name]) => [name, readTrusted(env, name)])));
    const forOthers = isAll && { ...toProxyVariables(env, captured.port), ...Object.fromEntries(trust) };
    return { env: { ...env, ...hookVariables(env, folder, isNodeOld), ...forOthers }, remove };
  } catch (error) {
    remove();
    throw error;
  }
}

/** A process that goes on after the run still loads hooks from the folder's path. So no other user may be able to make that. */
function findOwnTemporaryFolder(): string {
  const usual = resolve(tmpdir());
  const uid = process.getuid?.();
  if (uid === undefined || (statSync(usual).mode & OTHERS_WRITE) === 0) return usual;
  const own = join(usual, `flyball-hooks-${uid}`);
  // The command may change its user.
  if (mkdirSync(own, { recursive: true, mode: 0o711 }) !== undefined) chmodSync(own, 0o711);
  const stats = lstatSync(own);
  if (stats.uid !== uid || (stats.mode & OTHERS_WRITE) !== 0) throw new Error(`others can write to ${own}`);
  return own;
}

function toProxyVariables(
  { NO_PROXY = '', no_proxy = '' }: NodeJS.ProcessEnv,
  port: number,
): NodeJS.ProcessEnv {
  return {
    ...tunnelVariables(port),
    NO_PROXY: withDirectHosts(NO_PROXY),
    no_proxy: withDirectHosts(no_proxy),
  };
}

/** The certificates that the variable stands for in this environment. */
function readTrusted(env: NodeJS.ProcessEnv, name: TrustVariable): readonly string[] {
  const read = (...paths: readonly (string | undefined)[]): string[] =>
    paths.flatMap((path) => (path ? readCertificates(path) : []));
  if (name !== 'SSL_CERT_FILE') return read(env[name]);
  const usual = read(env.SSL_CERT_FILE || findSystemRoots());
  const roots = usual.length > 0 ? usual : process.getBuiltinModule('node:tls').rootCertificates;
  // curl and httpx ignore SSL_CERT_DIR once SSL_CERT_FILE is set.
  return [...roots, ...read(...(env.SSL_CERT_DIR?.split(delimiter) ?? []))];
}
