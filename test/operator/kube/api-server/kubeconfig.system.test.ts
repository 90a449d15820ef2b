// The identity that a real API server sees for the operator, for each authentication method.

import { chmodSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { mapOf } from '../../../../core/common/plain-value.ts';
import { ApiClient } from '../../../../operator/kube/api/api-client.ts';
import { type Authority, createAuthority } from '../../../certificate.ts';
import { createFolder, type Folder } from '../../../folder.ts';
import { until } from '../../../sidecar/until.ts';
import { type ApiServer, startApiServer } from './api-server.ts';
import { type IdentityProvider, startIdentityProvider } from './identity-provider.ts';

const EXEC = 'client.authentication.k8s.io/v1';

/** A fake cloud credential plugin. Records each run and prints the file `status` in the requested API version. */
const PLUGIN = `#!${process.execPath}
const fs = require('node:fs');
const { apiVersion } = JSON.parse(process.env.KUBERNETES_EXEC_INFO);
fs.appendFileSync(__dirname + '/runs', 'x');
const status = JSON.parse(fs.readFileSync(__dirname + '/status'));
console.log(JSON.stringify({ apiVersion, kind: 'ExecCredential', status }));
`;

async function whoIs(client: ApiClient): Promise<unknown> {
  const path = '/apis/authentication.k8s.io/v1/selfsubjectreviews';
  const { status } = await client.send({ method: 'POST', path, body: {} });
  return mapOf(mapOf(status).userInfo).username;
}

/** The user names returned for 20 concurrent requests. */
async function whoAre(client: ApiClient): Promise<unknown[]> {
  return [...new Set(await Promise.all(Array.from({ length: 20 }, () => whoIs(client))))];
}

describe('an operator with a kubeconfig', () => {
  let provider: IdentityProvider;
  let people: Authority;
  let server: ApiServer;
  let folder: Folder;

  beforeAll(async () => {
    provider = await startIdentityProvider();
    people = await createAuthority();
    server = await startApiServer([...provider.flags, '--client-ca-file', people.certFile]);
    // The API server fetches the keys of the provider some seconds after its start.
    folder = createFolder();
    const client = await connect(write({ token: provider.tokenOf('ann@example.com') }));
    await until(() => whoIs(client).catch(() => undefined), Boolean);
    await client.close();
    folder.remove();
  });
  beforeEach(() => {
    folder = createFolder({ 'plugin.cjs': PLUGIN });
    chmodSync(folder.pathOf('plugin.cjs'), 0o755);
    return () => folder.remove();
  });
  afterAll(async () => {
    await server?.stop();
    provider?.stop();
    people?.remove();
  });

  /** Writes a kubeconfig whose context `mine` has this user, and `admin` the administrator. Returns its path. */
  function write(user: object, changes: object = {}, file = 'kubeconfig'): string {
    const config = {
      clusters: [{ name: 'test', cluster: { server: server.url, 'certificate-authority': server.caFile } }],
      users: Object.entries({ mine: user, admin: { token: server.token } }).map(([name, user]) => ({
        name,
        user,
      })),
      contexts: ['mine', 'admin'].map((name) => ({ name, context: { cluster: 'test', user: name } })),
      'current-context': 'mine',
    };
    folder.write(file, JSON.stringify({ ...config, ...changes }));
    return folder.pathOf(file);
  }

  const connect = (kubeconfig: string, kubeContext?: string): Promise<ApiClient> =>
    ApiClient.open({ kubeApi: new URL(server.url), kubeCa: '', kubeToken: '', kubeconfig, kubeContext });

  async function open(kubeconfig: string, kubeContext?: string): Promise<ApiClient> {
    const client = await connect(kubeconfig, kubeContext);
    onTestFinished(() => client.close());
    return client;
  }

  const plugin = { exec: { apiVersion: EXEC, command: './plugin.cjs', interactiveMode: 'Never' } };
  const runs = (): number => readFileSync(folder.pathOf('runs')).length;

  it('authenticates with a client certificate or the requested context', async () => {
    const { certFile, keyFile } = await people.issue('carol');
    const kubeconfig = write({ 'client-certificate': certFile, 'client-key': keyFile });
    expect(await whoIs(await open(kubeconfig))).toBe('carol');
    expect(await whoIs(await open(kubeconfig, 'admin'))).toBe('admin');
  });

  it("uses the first file's entry when several files define the same name", async () => {
    const first = write({ token: provider.tokenOf('ann@example.com') }, { clusters: [] }, 'first');
    expect(await whoIs(await open(`${first}:${write({ token: server.token })}`))).toBe('ann@example.com');
  });

  it('rereads its tokenFile and keeps using its initial context', async () => {
    folder.write('token', 'ended');
    const client = await open(write({ tokenFile: 'token' }));
    write({ tokenFile: 'token' }, { 'current-context': 'admin' });
    folder.write('token', `${provider.tokenOf('ann@example.com')}\n`);
    expect(await whoIs(client)).toBe('ann@example.com');
  });

  it('runs a credential plugin once for many requests, and again when its token gets 401', async () => {
    folder.write('status', JSON.stringify({ token: 'ended' }));
    const client = await open(write(plugin));
    folder.write('status', JSON.stringify({ token: provider.tokenOf('bob@example.com') }));
    expect(await whoIs(client)).toBe('bob@example.com');
    expect(await whoAre(client)).toEqual(['bob@example.com']);
    expect(runs()).toBe(2);
  });

  it('accepts a client certificate from a credential plugin', async () => {
    const { certFile, keyFile } = await people.issue('dan');
    const [clientCertificateData, clientKeyData] = [certFile, keyFile].map((file) =>
      readFileSync(file, 'utf8'),
    );
    folder.write('status', JSON.stringify({ clientCertificateData, clientKeyData }));
    expect(await whoIs(await open(write(plugin)))).toBe('dan');
  });

  it('renews an OIDC token repeatedly, using each refresh token only once', async () => {
    const config = provider.loginOf('eve@example.com', 5);
    const client = await open(write({ 'auth-provider': { name: 'oidc', config } }));
    // By then the first token has expired from the API server's 10 s cache.
    const endMs = performance.now() + 12_000;
    while (performance.now() < endMs) expect(await whoAre(client)).toEqual(['eve@example.com']);
  });

  it.each<[string, () => Parameters<typeof open>, RegExp]>([
    ['a missing file', () => [folder.pathOf('none')], /failed to read \S*none: check --kubeconfig/],
    ['a file that is not a kubeconfig', () => [write({}, { clusters: [{}] })], /is not a valid kubeconfig/],
    [
      'an unknown context',
      () => [write({}), 'other'],
      /no context "other": set --kube-context to one of \[mine, admin]/,
    ],
    ['an unknown user', () => [write({}, { users: [] })], /user "mine" of context .* not found/],
    ['a failing credential plugin', () => [write(plugin)], /failed to log in as user "mine"/],
  ])('suggests a fix for %s', async (_what, given, message) => {
    await expect(open(...given())).rejects.toThrow(message);
  });
});
