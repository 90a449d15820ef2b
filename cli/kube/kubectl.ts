// The cluster, by way of the user's own kubectl: its contexts, its credentials and its proxies are theirs.

import { execFile } from 'node:child_process';
import { toPrintable } from '../../runtime/printable.ts';
import { Problem } from '../../runtime/problem.ts';
import { string } from '../../runtime/setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../../runtime/settings.ts';
import { systemUser } from '../stop/stop-actions.ts';

/** Which cluster, in the words of kubectl. */
export const KUBECTL_SETTINGS = {
  context: {
    flag: '--context',
    parser: string('NAME'),
    doc: 'The cluster, by its context in the kubeconfig; by default the current one.',
  },
  kubeconfig: {
    flag: '--kubeconfig',
    parser: string('FILE'),
    doc: 'The kubeconfig; by default that of kubectl, with the variable KUBECONFIG.',
  },
} as const satisfies SettingsTable;

/** Of commands that are about one namespace. */
export const NAMESPACE_SETTING = {
  flag: '--namespace',
  short: '-n',
  parser: string('NAMESPACE'),
  doc: 'The namespace; by default that of the context.',
} as const;

/** Big clusters have much to say. */
const MAX_OUTPUT_BYTES = 2 ** 29;

const MAX_MESSAGE = 1_024;

export class Kubectl {
  /** Words that every call of kubectl begins with. */
  readonly select: readonly string[];

  constructor({ context, kubeconfig }: SettingsOf<typeof KUBECTL_SETTINGS>) {
    const flags = { '--context': context, '--kubeconfig': kubeconfig };
    this.select = Object.entries(flags).flatMap(([flag, value]) =>
      value === undefined ? [] : [flag, value],
    );
  }

  /** Resolves to what kubectl prints. Rejects with a Problem (UNAVAILABLE) that says what it complains of. */
  run(...words: readonly string[]): Promise<string> {
    return this.runWith('', words);
  }

  /** The same, with this standard input. */
  runWith(input: string, words: readonly string[]): Promise<string> {
    return new Promise((resolve, reject) => {
      const options = { maxBuffer: MAX_OUTPUT_BYTES };
      const child = execFile('kubectl', [...this.select, ...words], options, (error, out, complaint) => {
        if (error === null) return resolve(out);
        const isMissing = 'code' in error && error.code === 'ENOENT';
        const said = isMissing ? 'not found: install it, and put it on the PATH' : withoutLog(complaint);
        reject(new Problem('UNAVAILABLE', `kubectl: ${toPrintable(said, MAX_MESSAGE)}`, error));
      });
      // It may end before it has read everything.
      child.stdin?.on('error', () => undefined).end(input);
    });
  }

  /** Resources of these types in all namespaces, each with its `kind`. */
  async list<Item>(types: readonly string[], ...words: readonly string[]): Promise<readonly Item[]> {
    const text = await this.run('get', types.join(','), '--all-namespaces', '-o', 'json', ...words);
    return (JSON.parse(text) as { readonly items: readonly Item[] }).items; // The API server's form.
  }

  /** Those of one type in one namespace: that needs rights there alone. */
  async listIn<Item>(namespace: string, type: string): Promise<readonly Item[]> {
    const text = await this.run('get', type, '--namespace', namespace, '-o', 'json');
    return (JSON.parse(text) as { readonly items: readonly Item[] }).items; // The API server's form.
  }

  /** The user as the cluster knows them, or else as this machine does. Never rejects. */
  currentUser(): Promise<string> {
    return this.run('auth', 'whoami', '-o', 'jsonpath={.status.userInfo.username}').catch(systemUser);
  }

  /** The namespace of the context. */
  async currentNamespace(): Promise<string> {
    const name = await this.run('config', 'view', '--minify', '-o', 'jsonpath={..namespace}');
    return name === '' ? 'default' : name;
  }
}

/** Kubectl complains to people, and logs beside that: `E1217 19:30:24.871374 ...`. */
function withoutLog(complaint: string): string {
  const lines = complaint.split('\n').filter((line) => line !== '' && !/^[EWI]\d{4} /.test(line));
  return lines.join('; ');
}
