// Accesses the cluster by running the user's kubectl, so that their contexts, credentials and proxies apply.

import { execFile } from 'node:child_process';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { string } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../../lib/runtime/settings.ts';
import { systemUser } from '../command/system-user.ts';

/** The flags that select the cluster, as in kubectl. */
export const KUBECTL_SETTINGS = {
  context: {
    flag: '--context',
    parser: string('NAME'),
    doc: 'The kubeconfig context to use. Defaults to the current context.',
  },
  kubeconfig: {
    flag: '--kubeconfig',
    parser: string('FILE'),
    doc: "The kubeconfig file. Defaults to kubectl's, which honors KUBECONFIG.",
  },
} as const satisfies SettingsTable;

/** The -n flag for commands that work on one namespace. */
export const NAMESPACE_SETTING = {
  flag: '--namespace',
  short: '-n',
  parser: string('NAMESPACE'),
  doc: "The namespace. Defaults to the current context's namespace.",
} as const;

/** The output limit, sized for resource lists from large clusters. */
const MAX_OUTPUT_BYTES = 2 ** 29;

const MAX_MESSAGE = 1_024;

export class Kubectl {
  /** The flags that select the cluster. Every call of kubectl begins with them. */
  readonly select: readonly string[];

  constructor({ context, kubeconfig }: SettingsOf<typeof KUBECTL_SETTINGS>) {
    const flags = { '--context': context, '--kubeconfig': kubeconfig };
    this.select = Object.entries(flags).flatMap(([flag, value]) =>
      value === undefined ? [] : [flag, value],
    );
  }

  /**
   * Runs kubectl, and resolves to its output.
   *
   * @throws Problem (UNAVAILABLE) with kubectl's error message if it fails.
   */
  run(...words: readonly string[]): Promise<string> {
    return this.runWith('', words);
  }

  /** Like `run`, with this standard input. */
  runWith(input: string, words: readonly string[]): Promise<string> {
    return new Promise((resolve, reject) => {
      const options = { maxBuffer: MAX_OUTPUT_BYTES };
      const child = execFile('kubectl', [...this.select, ...words], options, (error, out, complaint) => {
        if (error === null) return resolve(out);
        const isMissing = 'code' in error && error.code === 'ENOENT';
        const message = isMissing
          ? 'command not found: install it, and add it to your PATH'
          : withoutLog(complaint);
        reject(new Problem('UNAVAILABLE', `kubectl: ${toPrintable(message, MAX_MESSAGE)}`, error));
      });
      // kubectl may exit before it has read all input.
      child.stdin?.on('error', () => undefined).end(input);
    });
  }

  /** Lists the resources of these types in all namespaces. Each item includes its `kind`. */
  async list<Item>(types: readonly string[], ...words: readonly string[]): Promise<readonly Item[]> {
    const text = await this.run('get', types.join(','), '--all-namespaces', '-o', 'json', ...words);
    // The cast is safe: the API server returns this type.
    return (JSON.parse(text) as { readonly items: readonly Item[] }).items;
  }

  /** Lists resources of one type in one namespace. Requires permissions only in that namespace. */
  async listIn<Item>(namespace: string, type: string): Promise<readonly Item[]> {
    const text = await this.run('get', type, '--namespace', namespace, '-o', 'json');
    // The cast is safe: the API server returns this type.
    return (JSON.parse(text) as { readonly items: readonly Item[] }).items;
  }

  /** Returns the Kubernetes user name, falling back to the local user name. Never rejects. */
  currentUser(): Promise<string> {
    return this.run('auth', 'whoami', '-o', 'jsonpath={.status.userInfo.username}').catch(systemUser);
  }

  /** Returns the namespace of the current context. */
  async currentNamespace(): Promise<string> {
    const name = await this.run('config', 'view', '--minify', '-o', 'jsonpath={..namespace}');
    return name === '' ? 'default' : name;
  }
}

/** Removes log lines, such as `E1217 19:30:24.871374 ...`, from the error output of kubectl. */
function withoutLog(complaint: string): string {
  const lines = complaint.split('\n').filter((line) => line !== '' && !/^[EWI]\d{4} /.test(line));
  return lines.join('; ');
}
