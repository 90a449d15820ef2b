// Writes the files that the variables of lib/agent-env/capture-variables.ts name. None has a secret.

import { chmodSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bundleFile, type TrustVariable } from '../../../lib/agent-env/capture-variables.ts';
import type { Captured } from './captured.ts';

const HOOKS = ['preload.cjs', 'commonjs-entry.cjs', 'sitecustomize.py'];

/**
 * Writes the hooks and their settings, and for each of `trusted` its certificates and the sidecar's CA. A program that
 * starts meanwhile sees only whole files. Throws the system's error.
 */
export function writeHookFolder(
  folder: string,
  { port, ca, names, addresses, isGeminiUsual }: Captured,
  trusted: ReadonlyMap<TrustVariable, readonly string[]>,
): void {
  publish(join(folder, 'capture.json'), JSON.stringify({ port, ca, names, addresses, isGeminiUsual }));
  for (const name of HOOKS)
    publish(join(folder, name), readFileSync(join(import.meta.dirname, 'hooks', name)));
  for (const [name, certificates] of trusted)
    publish(bundleFile(folder, name), [...new Set(certificates), ca].join('\n'));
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
