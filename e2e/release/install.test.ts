// The release that `make release-test` has built is published to a registry with TLS and a password, and installed from
// there as the manual says. Each test builds on the previous ones.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ETCD_VERSION, VERSION } from '../../scripts/release/version.ts';
import { AgentsUnderLimit } from '../agents-under-limit.ts';
import { runProgram } from '../cluster/program.ts';
import { Installation } from '../installation.ts';
import { scriptOf } from '../manual.ts';
import { registryScript } from '../registry.ts';

const ROOT = join(import.meta.dirname, '../..');

/** The registry is on the node's loopback address. The Makefile builds the release for this address. */
const HOST = '127.0.0.1:5000';
const REGISTRY = `${HOST}/platform`;

const ACCOUNT = 'platform:password-of-the-test';
/** The same account, hashed with bcrypt. */
const HTPASSWD = 'platform:$2b$04$abcdefghijklmnopqrstuuiCLxrMXrqX/R6PGqoMOjmYNI7I5XfIG';

const folder = mkdtempSync(join(tmpdir(), 'flyball-registry-'));
const pathOf = (name: string): string => join(folder, name);
const AUTH_FILE = pathOf('auth.json');

let flyball: Installation;

/** Runs a script outside the checkout, trusting the registry's certificate and without its password. */
const shell = (script: string): Promise<string> =>
  flyball.cluster.run('sh', [
    '-ec',
    `cd "$0"\nexport HOME="$0" SSL_CERT_FILE="$0/tls.crt"\n${script}`,
    folder,
  ]);

/** The registry runs on the node and exits when the node is deleted. */
async function startRegistry(): Promise<void> {
  const tls = { certificate: pathOf('tls.crt'), key: pathOf('tls.key') };
  const request =
    'req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=registry -addext subjectAltName=IP:127.0.0.1';
  await runProgram('openssl', [...request.split(' '), '-keyout', tls.key, '-out', tls.certificate]);
  writeFileSync(pathOf('htpasswd'), HTPASSWD);
  writeFileSync(AUTH_FILE, JSON.stringify({ auths: { [HOST]: { auth: btoa(ACCOUNT) } } }));
  const auth = { htpasswd: { realm: 'test', path: pathOf('htpasswd') } };
  // Without this file, containerd 1.6 uses plain HTTP for a loopback address.
  writeFileSync(pathOf('hosts.toml'), `[host."https://${HOST}"]\nca = "${tls.certificate}"\n`);
  await flyball.cluster.onNode(`install -D -t /run/containerd/certs.d/${HOST} ${pathOf('hosts.toml')}`);
  await flyball.cluster.onNode(registryScript(HOST, folder, { tls, auth }));
  const ask = `curl --silent --cacert tls.crt https://${HOST}/v2/`;
  expect(await shell(ask)).toContain('UNAUTHORIZED');
}

beforeAll(async () => {
  if (process.env.FLYBALL_KIND)
    throw new Error('the registry needs the network of the testbed: unset FLYBALL_KIND');
  flyball = await Installation.create('flyball-release');
});

afterAll(async () => {
  await flyball?.cluster.stop();
  rmSync(folder, { recursive: true });
});

const ofPods = (namespace: string, field: string): Promise<string> =>
  flyball.kubectl('get', 'pods', '-n', namespace, '-o', `jsonpath={.items[*]${field}}`);

it('the release is published', async () => {
  await startRegistry();
  const publish = `make --no-print-directory -C ${ROOT} publish`;
  await expect(shell(publish)).rejects.toThrow(/authentication required|unauthorized/);
  const digests = await shell(`REGISTRY_AUTH_FILE=${AUTH_FILE} HELM_REGISTRY_CONFIG=${AUTH_FILE} ${publish}`);
  expect(digests.match(/@sha256:\w{64}$/gm)).toHaveLength(3);
});

it('the release installs with three commands and pulls both images from the registry', {
  timeout: 360_000,
}, async () => {
  const script = scriptOf('docs/kubernetes/releases.md#from-a-release', { REGISTRY, VERSION, AUTH_FILE });
  expect(script.match(/^\w/gm)).toHaveLength(3);
  await shell(script);
  expect(new Set((await ofPods('flyball', '.spec.containers[*].image')).split(' '))).toEqual(
    new Set([`${REGISTRY}/flyball:${VERSION}`, `${REGISTRY}/etcd:${ETCD_VERSION}`]),
  );
});

it('a chart unpacked by `helm pull` works with commands that refer to helm/flyball', {
  timeout: 360_000,
}, async () => {
  // The node has the image now. With Always, a sidecar needs the password as on any other node.
  await shell(`helm pull oci://${REGISTRY}/charts/flyball --version ${VERSION} --untar --untardir helm --registry-config ${AUTH_FILE}
    helm upgrade flyball helm/flyball --namespace flyball --reuse-values --wait --set image.pullPolicy=Always`);
  // An operator that is still terminating could inject the old pull policy.
  const policies = () => ofPods('flyball', '.spec.containers[*].imagePullPolicy');
  await expect
    .poll(async () => (await policies()).match(/IfNotPresent/g), { timeout: 120_000 })
    .toHaveLength(1);
});

it("pulling the sidecar image requires a pull secret in the pod's namespace", {
  timeout: 360_000,
}, async () => {
  await flyball.kubectl('create', 'namespace', 'agents');
  await flyball.kubectl('label', 'namespace', 'agents', 'flyball.dev/inject=enabled');
  await flyball.apply('agents.yaml');
  await expect
    .poll(() => ofPods('agents', '.status.initContainerStatuses[*].state.waiting.reason'), {
      timeout: 120_000,
    })
    .toMatch(/ErrImagePull|ImagePullBackOff/);

  await shell(scriptOf('docs/kubernetes/releases.md#pull-secrets-for-agents', { AUTH_FILE }));

  await flyball.kubectl('delete', 'pods', '--all', '-n', 'agents', '--wait=false');
  await flyball.kubectl('rollout', 'status', 'deployment/code-review', '-n', 'agents', '--timeout=3m');
});

it('a policy is enforced, and the released plugin finds no error', async () => {
  await flyball.apply('policy.yaml');
  await flyball.waitFor('Enforced=True');
  const agents = new AgentsUnderLimit(flyball);
  await agents.recover(60_000);
  expect((await agents.during(() => agents.recover(60_000))).over).toBe(0);
  await shell(`tar -xzf ${ROOT}/dist/release/kubectl-flyball-${VERSION}-linux-amd64.tar.gz
    PATH=$PWD/bin:$PATH kubectl flyball doctor`);
});
