// A real Kubernetes API server for a test: kube-apiserver and its etcd on loopback, with no node, no scheduler and no
// controllers. Applied objects are validated and stored, but nothing runs.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Agent } from 'undici';
import { listOf, mapOf } from '../../../../core/common/plain-value.ts';
import { findFreePort } from '../../../../examples/processes/free-port.ts';
import { conditionOf } from '../../../../operator/kube/api/resource.ts';
import { createAuthority } from '../../../certificate.ts';
import { createFolder } from '../../../folder.ts';
import { until } from '../../../sidecar/until.ts';
import { startEtcd } from '../../store/etcd.ts';

export type ApiRequest = {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** Includes the query string: `/api/v1/namespaces?dryRun=All`. */
  readonly path: string;
  /** Sent as JSON. */
  readonly body?: unknown;
  /** Defaults to `application/json`. Patches must specify their type. */
  readonly contentType?: string;
  /** The administrator to send the request as. Defaults to `admin`. */
  readonly as?: string;
};

export type ApiAnswer = {
  readonly status: number;
  /** The parsed JSON body. */
  readonly body: Readonly<Record<string, unknown>>;
  /** What kubectl prints as warnings, in one header. */
  readonly warnings: string;
};

/** Administrator access to the API server, directly or through a client library. */
export type ApiServer = {
  readonly url: string;
  /** The PEM file of the CA that signed the server certificate. */
  readonly caFile: string;
  readonly token: string;
  readonly kubeconfig: string;
  call(request: ApiRequest): Promise<ApiAnswer>;
  /** Runs kubectl and returns its output. Throws on failure. */
  kubectl(...words: readonly string[]): string;
  /** Kills and restarts the server. Resolves once it is ready. */
  restart(): Promise<void>;
  /** Restarts the server with a certificate from a new CA, and updates `caFile`. */
  replaceAuthority(): Promise<void>;
  /** Stops the server and its etcd, and removes their files. */
  stop(): Promise<void>;
};

/** Starts an API server with these extra flags. Resolves once it is ready. */
export async function startApiServer(flags: readonly string[] = []): Promise<ApiServer> {
  const programs = findPrograms();
  const etcd = await startEtcd();
  const authority = await createAuthority();
  const folder = createFolder();
  const port = await findFreePort();
  const url = `https://127.0.0.1:${port}`;
  const token = 'administrator';
  const { certFile: caFile } = authority;
  const { certFile, keyFile } = await authority.issue('kube-apiserver');
  folder.write('tokens', `${token},admin,admin,system:masters\n`);
  folder.write('kubeconfig', JSON.stringify(kubeconfigOf({ url, caFile, token })));
  const words = [
    ['--etcd-servers', etcd.url.origin, '--bind-address', '127.0.0.1', '--secure-port', `${port}`],
    ['--tls-cert-file', certFile, '--tls-private-key-file', keyFile],
    ['--token-auth-file', folder.pathOf('tokens'), '--authorization-mode', 'RBAC'],
    ['--service-account-issuer', url, '--service-account-key-file', keyFile],
    ['--service-account-signing-key-file', keyFile, '--service-cluster-ip-range', '10.96.0.0/24'],
    ['--endpoint-reconciler-type', 'none', ...flags],
  ].flat();
  const start = (): ChildProcess =>
    spawn(join(programs, 'kube-apiserver'), words, { stdio: ['ignore', 'ignore', 'pipe'] });
  let server = start();
  const end = (): boolean => server.kill('SIGKILL');
  process.once('exit', end);
  const connect = (): Agent => new Agent({ connect: { ca: readFileSync(caFile) } });
  let agent = connect();
  const call = (request: ApiRequest): Promise<ApiAnswer> => ask(agent, { url, token }, request);
  const kill = async (): Promise<void> => {
    if (end()) await once(server, 'exit');
  };
  const restart = async (): Promise<void> => {
    await kill();
    await agent.destroy();
    agent = connect();
    server = start();
    await untilReady(server, call);
  };
  const stop = async (): Promise<void> => {
    process.off('exit', end);
    await agent.destroy();
    await kill();
    await etcd.stop();
    authority.remove();
    folder.remove();
  };
  try {
    await untilReady(server, call);
  } catch (error) {
    await stop();
    throw error;
  }
  const kubeconfig = folder.pathOf('kubeconfig');
  // Disable kubectl's discovery cache, which would go stale once CRDs are added and leave files behind.
  const access = ['--kubeconfig', kubeconfig, '--cache-dir', '/dev/null'];
  const kubectl = (...given: readonly string[]): string =>
    execFileSync(join(programs, 'kubectl'), [...access, ...given], { encoding: 'utf8', maxBuffer: 2 ** 26 });
  const replaceAuthority = (): Promise<void> => issueAgain({ caFile, certFile, keyFile }).then(restart);
  return { url, caFile, token, kubeconfig, call, kubectl, restart, replaceAuthority, stop };
}

/** Waits until every CRD is served. `kubectl wait` would fail on a new CRD, whose conditions are still null. */
export async function untilCrdsEstablished(server: ApiServer): Promise<void> {
  const path = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
  const read = async (): Promise<unknown[]> => {
    const { body } = await server.call({ method: 'GET', path });
    return listOf(body.items).map((crd) => conditionOf(mapOf(mapOf(crd).status), 'Established').status);
  };
  await until(read, (statuses) => statuses.length > 0 && statuses.every((status) => status === 'True'));
}

/** Overwrites the files with those of a new CA. */
async function issueAgain(files: Readonly<Record<'caFile' | 'certFile' | 'keyFile', string>>): Promise<void> {
  const authority = await createAuthority();
  const { certFile, keyFile } = await authority.issue('kube-apiserver');
  await copyFile(authority.certFile, files.caFile);
  await copyFile(certFile, files.certFile);
  await copyFile(keyFile, files.keyFile);
  authority.remove();
}

/**
 * Returns the folder that contains kube-apiserver, kubectl, helm and etcdctl. Throws with installation instructions if
 * it is missing.
 */
export function findPrograms(): string {
  const script = fileURLToPath(new URL('../../../../scripts/kube-programs', import.meta.url));
  return execFileSync(script, { encoding: 'utf8', stdio: 'pipe' }).trim();
}

type Access = { readonly url: string; readonly token: string };

async function ask(
  agent: Agent,
  { url, token }: Access,
  { method, path, body, contentType = 'application/json', as }: ApiRequest,
): Promise<ApiAnswer> {
  const answer = await agent.request({
    origin: url,
    path,
    method,
    headers: {
      authorization: `Bearer ${token}`,
      'content-type': contentType,
      ...(as !== undefined && { 'impersonate-user': as, 'impersonate-group': 'system:masters' }),
    },
    body: body === undefined ? null : JSON.stringify(body),
  });
  const text = await answer.body.text();
  return {
    status: answer.statusCode,
    body: text.startsWith('{') ? JSON.parse(text) : { message: text },
    warnings: String(answer.headers.warning ?? ''),
  };
}

/** Resolves once the server is ready and the default namespace exists. Rejects with its last output if it exits. */
async function untilReady(
  server: ChildProcess,
  call: (request: ApiRequest) => Promise<ApiAnswer>,
): Promise<void> {
  let said = '';
  server.stderr?.setEncoding('utf8').on('data', (text: string) => {
    said = (said + text).slice(-2_000);
  });
  const answers = async (path: string): Promise<boolean> =>
    call({ method: 'GET', path }).then(
      ({ status }) => status === 200,
      () => false,
    );
  while (!((await answers('/readyz')) && (await answers('/api/v1/namespaces/default')))) {
    if (server.exitCode !== null) throw new Error(`kube-apiserver ended with ${server.exitCode}: ${said}`);
    await delay(50);
  }
}

function kubeconfigOf({ url, caFile, token }: Access & { readonly caFile: string }): object {
  return {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'test', cluster: { server: url, 'certificate-authority': caFile } }],
    users: [{ name: 'admin', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
    'current-context': 'test',
  };
}
