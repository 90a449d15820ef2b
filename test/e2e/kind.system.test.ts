// Runs the real kind with a fake container engine, up to the point where it starts the node.

import { expect, it } from 'vitest';
import { startCluster } from '../../e2e/cluster/start-cluster.ts';
import { createStandIns } from './stand-ins.ts';

const running = (version: string): string => `case $1 in
  -v | --version) echo '${version}' ;;
  info) echo '{}' ;;
  run) echo 'the stand-in starts no container' >&2; exit 1 ;;
esac`;
const STOPPED_DOCKER = '[ "$1" = -v ] && echo Docker version 28.0.0';
const KUBE_APISERVER_ARGS = '--feature-gates=A=true --runtime-config=a.k8s.io/v1beta1=true';

it.each([
  ['docker', { docker: running('Docker version 28.0.0') }],
  ['podman', { docker: STOPPED_DOCKER, podman: running('podman version 5.4.2') }],
])(
  'kind accepts the configuration, and asks %s for the node on which tests run commands',
  async (engine, scripts) => {
    const { env, calls } = createStandIns({ ...scripts, kubectl: '', helm: '' });
    const starting = startCluster('real', { ...env, KUBE: 'v1.35.0', KUBE_APISERVER_ARGS });
    await expect(starting).rejects.toThrow('starts no container');
    expect(calls().filter((call) => call.includes(`${engine} run`))).toEqual([
      expect.stringMatching(/ --name real-control-plane .*kindest\/node:v1\.35\.0$/),
    ]);
  },
);
