// Runs the user's helm against the same cluster as kubectl.

import { execFile } from 'node:child_process';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import type { Kubectl } from '../kubectl.ts';

const MAX_MESSAGE = 1_024;

/**
 * Runs helm, and resolves to its output.
 *
 * @throws Problem (UNAVAILABLE) with helm's error message if it fails.
 */
export function runHelm({ select }: Kubectl, ...words: readonly string[]): Promise<string> {
  const where = select.map((word, at) => (at % 2 === 0 && word === '--context' ? '--kube-context' : word));
  return new Promise((resolve, reject) => {
    execFile('helm', [...where, ...words], (error, printed, complaint) => {
      if (error === null) return resolve(printed);
      const message =
        error.code === 'ENOENT' ? 'command not found: install it, and add it to your PATH' : complaint.trim();
      reject(new Problem('UNAVAILABLE', `helm: ${toPrintable(message, MAX_MESSAGE)}`, error));
    });
  });
}
