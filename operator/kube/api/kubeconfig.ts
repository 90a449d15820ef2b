// Reads the operator's cluster and user from kubeconfig files, or from its pod's service account files. It never falls
// back to ~/.kube/config: an operator rewrites webhooks, so using the wrong cluster is worse than failing.

import { delimiter, dirname, resolve } from 'node:path';
import type { Cluster, User } from '@kubernetes/client-node';
import { parse } from 'yaml';
import { listOf, mapOf } from '../../../core/common/plain-value.ts';
import { oddCharacterHint } from '../../../lib/runtime/odd-character.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { readTextFile } from '../../../lib/runtime/text-file.ts';
import type { ApiAddress } from './api-address.ts';
import { KubeConfig } from './kubernetes-library.ts';

/** One context of a kubeconfig. `name` is undefined without a kubeconfig. */
export type KubeContext = {
  readonly name: string | undefined;
  readonly cluster: Cluster;
  readonly user: User;
};

/**
 * Reads the current context from the files, without caching.
 *
 * @throws Problem (INVALID) if the files are unusable. The message quotes only names from them.
 */
export async function readContext(address: ApiAddress): Promise<KubeContext> {
  if (address.kubeconfig !== undefined) return readKubeconfig(address.kubeconfig, address.kubeContext);
  const fix = 'outside a cluster, pass --kubeconfig, or --kube-api, --kube-ca and --kube-token';
  const caData = Buffer.from(await read(address.kubeCa, fix)).toString('base64');
  const token = (await read(address.kubeToken, fix)).trim();
  const { origin: server, protocol } = address.kubeApi;
  // The library allows plain HTTP only if `skipTLSVerify` is set.
  const cluster = { name: 'cluster', server, caData, skipTLSVerify: protocol === 'http:' };
  return { name: undefined, cluster, user: { name: 'operator', token } };
}

/**
 * Merges the kubeconfig files. As in kubectl, the first file that defines a name wins; the library would fail on
 * duplicate names.
 */
async function readKubeconfig(paths: string, wanted: string | undefined): Promise<KubeContext> {
  const files = await Promise.all(paths.split(delimiter).filter(Boolean).map(loadFile));
  const find = <Entry>(get: (config: KubeConfig) => Entry | null) =>
    files.map(({ config }) => get(config)).find(Boolean);
  const name = wanted ?? find((config) => config.currentContext);
  const context = find((config) => config.getContextObject(name ?? ''));
  if (!context) {
    const known = files.flatMap(({ config }) => config.contexts.map((each) => each.name)).join(', ');
    const missing = name ? `context "${name}"` : 'current context';
    throw new Problem('INVALID', `${paths} has no ${missing}: set --kube-context to one of [${known}]`);
  }
  const cluster = find((config) => config.getCluster(context.cluster));
  const home = files.find(({ config }) => config.getUser(context.user));
  const user = home?.config.getUser(context.user);
  if (!cluster || !home || !user) {
    const missing = cluster ? `user "${context.user}"` : `cluster "${context.cluster}"`;
    throw new Problem('INVALID', `${missing} of context "${name}" not found in ${paths}: add it`);
  }
  return { name: context.name, cluster, user: await complete(user, home) };
}

type KubeconfigFile = { readonly config: KubeConfig; readonly folder: string; readonly users: unknown };

async function loadFile(path: string): Promise<KubeconfigFile> {
  const text = await read(path, 'check --kubeconfig or KUBECONFIG');
  const folder = dirname(resolve(path));
  const config = new KubeConfig();
  try {
    config.loadFromString(text);
    config.makePathsAbsolute(folder);
    return { config, folder, users: mapOf(parse(text, { logLevel: 'error', merge: true })).users };
  } catch (error) {
    throw new Problem(
      'INVALID',
      `${path} is not a valid kubeconfig: run \`kubectl config view\` for details${oddCharacterHint(text)}`,
      error,
    );
  }
}

/** Adds what kubectl supports and the library omits: `tokenFile`, relative plugin paths, and KUBERNETES_EXEC_INFO. */
async function complete(user: User, { folder, users }: KubeconfigFile): Promise<User> {
  const written = listOf(users).find((each) => mapOf(each).name === user.name);
  const { tokenFile } = mapOf(mapOf(written).user);
  if (typeof tokenFile === 'string')
    return {
      ...user,
      token: (await read(resolve(folder, tokenFile), 'check tokenFile in the kubeconfig')).trim(),
    };
  const { apiVersion, command, env } = mapOf(user.exec);
  if (typeof command !== 'string') return user;
  const value = JSON.stringify({ apiVersion, kind: 'ExecCredential', spec: { interactive: false } });
  const exec = {
    ...mapOf(user.exec),
    command: command.includes('/') ? resolve(folder, command) : command,
    env: [...listOf(env), { name: 'KUBERNETES_EXEC_INFO', value }],
  };
  return { ...user, exec };
}

async function read(file: string, fix: string): Promise<string> {
  try {
    return await readTextFile(file);
  } catch (error) {
    throw new Problem('INVALID', `failed to read ${file}: ${fix}`, error);
  }
}
