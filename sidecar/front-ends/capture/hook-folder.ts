// Writes the files that the variables of lib/agent-env/capture-variables.ts name. None has a secret.

import { chmodSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bundleFile, javaStoreFile, type TrustVariable } from '../../../lib/agent-env/capture-variables.ts';
import { toKeyStore } from '../../upstream/key-store.ts';
import type { Captured } from './captured.ts';

/** The hooks in the installation. */
export const HOOK_SOURCES = join(import.meta.dirname, 'hooks');

const HOOKS = ['preload.cjs', 'flyball_capture.py', 'sitecustomize.py'];

/** The certificates that programs trust beside the sidecar's CA: by trust variable, and for Java. */
export type TrustedRoots = ReadonlyMap<TrustVariable | 'java', readonly string[]>;

type HookOptions = {
  /** The user has neither a proxy nor asked for ours, so a test runner may do without it. */
  readonly isProxyOptional?: boolean;
  /** Where the hooks report the hosts that they do not capture, and the pattern of the paths that they report. */
  readonly reports?: { readonly folder: string; readonly modelPath: string };
};

/**
 * Writes the hooks, their settings and the trusted certificates, and returns the paths. A program that starts meanwhile
 * sees only whole files. Throws the system's error.
 */
export function writeHookFolder(
  folder: string,
  { port, ca, names, addresses, isGeminiUsual, isProxyOptional, reports }: Captured & HookOptions,
  trusted: TrustedRoots,
): readonly string[] {
  const files = new Map<string, string | Buffer>([
    [
      join(folder, 'capture.json'),
      JSON.stringify({ port, ca, names, addresses, isGeminiUsual, isProxyOptional, reports }),
    ],
    ...HOOKS.map((name) => [join(folder, name), readFileSync(join(HOOK_SOURCES, name))] as const),
  ]);
  for (const [name, roots] of trusted) {
    const certificates = [...new Set(roots), ca];
    if (name === 'java') files.set(javaStoreFile(folder), toKeyStore(certificates));
    else files.set(bundleFile(folder, name), certificates.join('\n'));
  }
  for (const [path, content] of files) publish(path, content);
  return [...files.keys()];
}

function publish(path: string, content: string | Buffer): void {
  const written = `${path}.new`;
  // Whatever has that name may be a link to another file.
  rmSync(written, { force: true });
  writeFileSync(written, content, { flag: 'wx' });
  // The agent may be another user.
  chmodSync(written, 0o644);
  renameSync(written, path);
}
