// The commands that kind and its container engine receive. kind.system.test.ts runs the real kind.

import { existsSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { runProgram } from '../../e2e/cluster/program.ts';
import { startCluster } from '../../e2e/cluster/start-cluster.ts';
import { findContainerEngine } from '../../scripts/image/container-engine.ts';
import { createStandIns } from './stand-ins.ts';

const DOCKER = '[ "$1" != -v ] || echo Docker version 28.0.0';
const PODMAN = '[ "$1" != -v ] || echo podman version 5.4.2';
const STOPPED = '; [ "$1" = -v ] || { echo no daemon >&2; exit 1; }';
const KIND = `case $1 in
  version) echo kind v0.33.0 go1.26.8 darwin/arm64 ;;
  create) cat >"$HOME/config"; : >"$KUBECONFIG"; printf %s "$KUBECONFIG" >"$HOME/created" ;;
esac`;
const CLIENTS = { kind: KIND, kubectl: 'cat', helm: '' };
const ALL = { ...CLIENTS, docker: DOCKER };

/** A machine with only these programs and a shell. `read` returns a file that a program wrote to its home. */
function machineWith(scripts: Readonly<Record<string, string>>, variables: NodeJS.ProcessEnv = {}) {
  const { env, calls } = createStandIns(scripts);
  for (const tool of ['sh', 'cat']) symlinkSync(`/bin/${tool}`, join(env.HOME, tool));
  const read = (file: string): string => readFileSync(join(env.HOME, file), 'utf8');
  return { env: { ...env, PATH: env.HOME, ...variables }, calls, read };
}

describe('the container engine', () => {
  it.each([
    ['is Docker if both respond', { docker: DOCKER, podman: PODMAN }, '', 'docker'],
    ['is Podman if Docker is stopped', { docker: DOCKER + STOPPED, podman: PODMAN }, '', 'podman'],
    ['is Podman if `docker` is an alias for it', { docker: PODMAN, podman: PODMAN }, '', 'podman'],
    ['is the one that the user chose', { docker: DOCKER, podman: PODMAN }, 'podman', 'podman'],
    [
      'is not found if the chosen one is stopped',
      { docker: DOCKER, podman: PODMAN + STOPPED },
      'podman',
      undefined,
    ],
    ['is not found if the chosen one is unsupported', { docker: DOCKER }, 'nerdctl', undefined],
    ['is not found if none is installed', {}, '', undefined],
  ])('%s', async (_rule, scripts, KIND_EXPERIMENTAL_PROVIDER, expected) => {
    const { env } = machineWith(scripts, { KIND_EXPERIMENTAL_PROVIDER });
    expect(await findContainerEngine(env)).toBe(expected);
  });

  it('is also used by shells, on the node, and by the commands that are printed for the user', async () => {
    const kind = `${KIND}; echo "$KIND_EXPERIMENTAL_PROVIDER"`;
    const { env, calls } = machineWith({ ...CLIENTS, kind, docker: DOCKER + STOPPED, podman: PODMAN });
    const cluster = await startCluster('one', env);
    expect(await cluster.run('sh', ['-c', 'kind load image-archive image.tar --name one'])).toBe('podman\n');
    expect(await runProgram('sh', ['-c', cluster.end], { env: { PATH: '/bin' } })).toBe('podman\n');
    await cluster.onNode('true');
    expect(calls().at(-1)).toContain('podman exec one-control-plane');
    await cluster.stop();
  });
});

it('with kind, every command uses the kubeconfig of its own cluster', async () => {
  const { env, calls } = machineWith(ALL);
  const cluster = await startCluster('one', env);
  await cluster.load('image.tar');
  expect(await cluster.run('kubectl', ['apply', '-f', '-'], 'manifest')).toBe('manifest');
  await cluster.run('sh', ['-c', 'helm list']);
  await cluster.onNode('pgrep etcd');
  await cluster.stop();
  expect(calls()).toEqual(
    [
      'docker -v',
      'docker info',
      'kind version',
      'kind get clusters',
      'kind delete cluster --name one',
      'kind create cluster --config - --name one',
      'kubectl rollout status deployment/coredns --namespace=kube-system --timeout=3m',
      'kind load image-archive image.tar --name one',
      'kubectl apply -f -',
      'helm list',
      'docker exec one-control-plane sh -c pgrep etcd',
      'kind delete cluster --name one',
    ].map((call) => `one.kubeconfig: ${call}`),
  );
});

it("the user's own cluster of the same name is not replaced", async () => {
  const { env, calls } = machineWith({ ...ALL, kind: 'echo mine' });
  await expect(startCluster('mine', env)).rejects.toThrow('already has a cluster "mine"');
  expect(calls().join()).not.toContain('delete');
});

it("helm does not get the variables that would send it to the user's cluster", async () => {
  const helm = 'echo "$HELM_KUBEAPISERVER$HELM_KUBECONTEXT$HELM_NAMESPACE"';
  const variables = { HELM_KUBEAPISERVER: 'https://example.com', HELM_KUBECONTEXT: 'a', HELM_NAMESPACE: 'b' };
  const cluster = await startCluster('one', machineWith({ ...ALL, helm }, variables).env);
  expect(await cluster.run('helm', ['list'])).toBe('\n');
  await cluster.stop();
});

describe('the configuration', () => {
  async function configWith(variables: NodeJS.ProcessEnv): Promise<unknown> {
    const { env, read } = machineWith(ALL, variables);
    await (await startCluster('one', env)).stop();
    return JSON.parse(read('config'));
  }

  it("has the testbed's version of Kubernetes by default", async () => {
    const script = readFileSync(new URL('../../scripts/kube-programs', import.meta.url), 'utf8');
    const image = expect.stringContaining(`kindest/node:v${/KUBE:-(\d+\.\d+)/.exec(script)?.[1]}.`);
    expect(await configWith({})).toMatchObject({ nodes: [{ image }] });
  });

  it.each(['v1.35.0', '1.35.0'])('has the version KUBE=%s', async (KUBE) => {
    expect(await configWith({ KUBE })).toMatchObject({ nodes: [{ image: 'kindest/node:v1.35.0' }] });
  });

  it('has the feature gates and API versions that a test asks for', async () => {
    const KUBE_APISERVER_ARGS = '--feature-gates=A=true,B=false --runtime-config=a.k8s.io/v1beta1=true';
    expect(await configWith({ KUBE_APISERVER_ARGS })).toMatchObject({
      featureGates: { A: true, B: false },
      runtimeConfig: { 'a.k8s.io/v1beta1': 'true' },
    });
  });
});

it.each([
  [
    'a stopped engine',
    { ...ALL, docker: DOCKER + STOPPED },
    {},
    /no daemon.*podman: not found.*hint: start/s,
  ],
  ['an unsupported engine', ALL, { KIND_EXPERIMENTAL_PROVIDER: 'finch' }, /docker or podman, not "finch"/],
  ['missing programs', { docker: DOCKER }, {}, /brew install kind kubectl helm.*kind\.sigs.*helm\.sh/s],
  ['a missing helm', { docker: DOCKER, kind: KIND, kubectl: '' }, {}, /^helm not found.*brew install helm/s],
  ['an old kind', { ...ALL, kind: 'echo kind v0.26.0 go1.23.4' }, {}, /kind 0\.26 is too old.*0\.27/s],
  ['a partial version', ALL, { KUBE: '1.35' }, /KUBE must be a full version.*"1\.35"/],
  ['an unsupported flag', ALL, { KUBE_APISERVER_ARGS: '--v=2' }, /"--v=2".*FLYBALL_KIND/s],
])('reports %s before it changes anything', async (_what, scripts, variables, message) => {
  const { env, calls } = machineWith(scripts, variables);
  await expect(startCluster('one', env)).rejects.toThrow(message);
  expect(calls().join()).not.toMatch(/create|delete/);
});

describe('a failed creation', () => {
  it('deletes a cluster that does not become ready, and its kubeconfig', async () => {
    const { env, calls, read } = machineWith({ ...ALL, kubectl: 'echo timed out >&2; exit 1' });
    await expect(startCluster('one', env)).rejects.toThrow('timed out');
    expect(calls().at(-1)).toContain('kind delete cluster --name one');
    expect(existsSync(read('created'))).toBe(false);
  });

  it('lists the pods of a cluster that does not become ready', async () => {
    const { env } = machineWith({ ...ALL, kubectl: '[ "$1" = get ] && echo coredns CrashLoopBackOff' });
    await expect(startCluster('one', env)).rejects.toThrow(/did not become ready.*CrashLoopBackOff/s);
  });

  it('deletes the Podman volume of a node that was never created', async () => {
    const podman = `${PODMAN}; [ "$*" != 'volume ls --quiet --filter label=one-control-plane' ] || echo 4f2a`;
    const { env, calls } = machineWith({ ...CLIENTS, podman, kind: `${KIND}; [ "$1" != create ]` });
    await expect(startCluster('one', env)).rejects.toThrow('kind create');
    expect(calls().at(-1)).toContain('podman volume rm 4f2a');
  });
});
