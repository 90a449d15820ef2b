// Runs the real kind with a fake Docker, up to the point where it starts the node.

import { expect, it } from 'vitest';
import { startCluster } from '../../e2e/cluster/start-cluster.ts';
import { createStandIns } from './stand-ins.ts';

const DOCKER = `case $1 in
  -v) echo 'Docker version 28.0.0' ;;
  info) echo '{}' ;;
  run) echo 'the stand-in starts no container' >&2; exit 1 ;;
esac`;

it('kind accepts the test flags and configuration, and starts the node on which tests run commands', async () => {
  const { env, calls } = createStandIns({ docker: DOCKER, kubectl: '', helm: '' });
  await expect(startCluster('one', { ...env, KUBE: 'v1.35.0' })).rejects.toThrow('starts no container');
  expect(calls().filter((call) => call.includes('docker run'))).toEqual([
    expect.stringMatching(/ --name one-control-plane .* kindest\/node:v1\.35\.0$/),
  ]);
});
