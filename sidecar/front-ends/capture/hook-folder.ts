// Writes the files that the capture environment variables point to (lib/agent-env/capture-variables.ts). None of the
// files contains a secret.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { bundleFile, javaStoreFile, type TrustVariable } from '../../../lib/agent-env/capture-variables.ts';
import { replaceFileSync } from '../../../lib/state-file/replace-file.ts';
import { toKeyStore } from '../../upstream/key-store.ts';
import type { Captured } from './captured.ts';

/** The folder with the installed hook sources. */
export const HOOK_SOURCES = join(import.meta.dirname, 'hooks');

const HOOKS = ['preload.cjs', 'flyball_capture.py', 'sitecustomize.py'];

/**
 * The certificates that programs trust in addition to the sidecar's CA. There is one list for each trust store
 * variable, and one for Java.
 */
export type TrustedRoots = ReadonlyMap<TrustVariable | 'java', readonly string[]>;

type Variables = Readonly<Record<string, string>>;

/**
 * How the hooks of a run treat the environment. A hook unsets each hidden variable that still has the given value, and
 * sets it again for child processes. A hidden hook variable is set again only for Node and Python.
 */
export type ChildSettings = {
  /** What to add to each hook variable of a child that has lost it. */
  readonly hooks: Variables;
  /** The run's SSL_CERT_FILE. A child without it would reject the sidecar's certificate, so it gets no proxy. */
  readonly bundle: string;
  readonly hiddenInNode: Variables;
  /** Also hidden in Node's test runners, because mocks such as nock miss requests that go to a proxy. */
  readonly hiddenInTests: Variables | undefined;
  readonly hiddenInPython: Variables;
};

type HookOptions = {
  readonly children?: ChildSettings;
  /**
   * Hooks report uncaptured hosts by writing to `folder`. They also report requests with a path that matches
   * `modelPath`.
   */
  readonly reports?: { readonly folder: string; readonly modelPath: string };
};

/**
 * Writes the hooks, their settings and the trusted certificates, and returns the paths. Each file is replaced
 * atomically.
 * @throws Error from the file system if a file cannot be written.
 */
export function writeHookFolder(
  folder: string,
  { port, ca, names, addresses, tools, isGeminiUsual, children, reports }: Captured & HookOptions,
  trusted: TrustedRoots,
): readonly string[] {
  const files = new Map<string, string | Buffer>([
    [
      join(folder, 'capture.json'),
      JSON.stringify({ port, ca, names, addresses, tools, isGeminiUsual, children, reports }),
    ],
    ...HOOKS.map((name) => [join(folder, name), readFileSync(join(HOOK_SOURCES, name))] as const),
  ]);
  // Python needs these at every start, where importing its JSON parser would take too long.
  if (children !== undefined)
    files.set(join(folder, 'hidden-variables'), Object.entries(children.hiddenInPython).flat().join('\0'));
  for (const [name, roots] of trusted) {
    const certificates = [...new Set(roots), ca];
    if (name === 'java') files.set(javaStoreFile(folder), toKeyStore(certificates));
    else files.set(bundleFile(folder, name), certificates.join('\n'));
  }
  // The agent may run as a different user.
  for (const [path, content] of files) replaceFileSync(path, content, { mode: 0o644 });
  return [...files.keys()];
}
