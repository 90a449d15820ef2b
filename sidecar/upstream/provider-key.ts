// Reads a provider's API key from a file that kubelet mounts from a Secret.

import { basename, dirname } from 'node:path';
import { attempt } from '../../core/common/attempt.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { oddCharacterHint } from '../../lib/runtime/odd-character.ts';
import { readTextFileSync } from '../../lib/runtime/text-file.ts';

/** The key, or a message that explains why it is missing. The message never quotes the file's content. */
export type ReadKey =
  { readonly kind: 'key'; readonly key: string } | { readonly kind: 'missing'; readonly problem: string };

/** Whether the value is one word of ASCII, and so is safe to send in a header. */
export function isKey(value: string): boolean {
  return /^[\x21-\x7e]{1,8192}$/.test(value);
}

export class ProviderKey {
  readonly #provider: string;
  readonly #file: string;
  readonly #log: Pick<Log, 'warn'>;
  /** The last problem that was logged, or '' if the key is available. */
  #problem = '';

  /** `file` ends in SECRET/ENTRY. Logs a warning immediately if it has no key. */
  constructor(provider: string, file: string, log: Pick<Log, 'warn'>) {
    this.#provider = provider;
    this.#file = file;
    this.#log = log;
    this.read();
  }

  /** Reads the file again. It is on a memory volume, so reading it for each call is cheap. Never throws. */
  read(): ReadKey {
    // Trims the line break that `echo` and editors add.
    const key = attempt(() => readTextFileSync(this.#file).trim());
    if (key !== undefined && isKey(key)) {
      this.#problem = '';
      return { kind: 'key', key };
    }
    const problem = `The sidecar has no key for ${this.#provider}: ${this.#describe(key)}.`;
    if (problem !== this.#problem) this.#log.warn(problem);
    this.#problem = problem;
    return { kind: 'missing', problem };
  }

  #describe(text: string | undefined): string {
    const [secret, entry] = [basename(dirname(this.#file)), basename(this.#file)];
    return text === undefined
      ? `create the Secret ${secret} with the entry ${entry} in the pod's namespace (no restart is needed)`
      : `the entry ${entry} of the Secret ${secret} must contain only the key, in ASCII without whitespace${oddCharacterHint(text)}`;
  }
}
