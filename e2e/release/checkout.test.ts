// The tutorial on a cluster whose nodes have none of our images, and pull them from a registry. Each test builds on the
// previous ones.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { describeNextStep } from '../../scripts/image/delivery.ts';
import { parseImageOptions } from '../../scripts/image/options.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { createTestbedCluster } from '../cluster/testbed.ts';
import { writeEtcdStandIn } from '../images.ts';
import { scriptOf } from '../manual.ts';
import { registryScript } from '../registry.ts';

/** The registry is on the node's loopback address, for which containerd uses plain HTTP. */
const HOST = '127.0.0.1:5000';
const REGISTRY = `${HOST}/team`;

const home = mkdtempSync(join(tmpdir(), 'flyball-checkout-'));
let cluster: Cluster;

/** A Docker engine of this machine could not reach the registry, so this hides it, and skopeo pushes. */
const shell = (script: string): Promise<string> =>
  cluster.run('sh', [
    '-ec',
    `cd "$0"; export HOME="$1" DOCKER_HOST="unix://$1/none"\n${script}`,
    join(import.meta.dirname, '../..'),
    home,
  ]);

beforeAll(async () => {
  cluster = await createTestbedCluster('flyball-checkout', process.env);
  await cluster.load(await writeEtcdStandIn(home));
  await cluster.onNode(registryScript(HOST, home));
});

afterAll(async () => {
  await cluster?.stop();
  rmSync(home, { recursive: true });
});

it('the commands for your own cluster lead to a 429', { timeout: 900_000 }, async () => {
  await shell(
    scriptOf('docs/start/kubernetes.md#use-your-own-cluster', { 'registry.example.com/team': REGISTRY }),
  );
  await shell(scriptOf('docs/start/kubernetes.md#step-3-apply-a-policy'));
  await expect
    .poll(() => shell(scriptOf('docs/start/kubernetes.md#see-the-limit-at-work')), { timeout: 120_000 })
    .toContain('429 Rate limit reached');
});

it('an upgrade to an image that the nodes lack changes nothing', async () => {
  await expect(shell('helm upgrade flyball helm/flyball -n flyball --reset-values')).rejects.toThrow(
    'run-make-image',
  );
  expect(await shell("kubectl get deployment/flyball -n flyball -o 'jsonpath={..image}'")).toContain(
    REGISTRY,
  );
});

it('the commands that clean up leave nothing', { timeout: 600_000 }, async () => {
  await shell(scriptOf('docs/start/kubernetes.md#clean-up'));
  expect(
    await shell('kubectl get namespaces,crds,clusterroles,mutatingwebhookconfigurations -o name'),
  ).not.toContain('flyball');
});

it('an installation without the image names `make image`, whose advice completes it', {
  timeout: 600_000,
}, async () => {
  await expect(shell(scriptOf('docs/start/kubernetes.md#step-1-install-flyball'))).rejects.toThrow(
    'needs-its-image--run-make-image',
  );
  expect(await shell('kubectl get deployments,mutatingwebhookconfigurations -n flyball -o name')).toBe('');
  await shell(/helm .*/.exec(describeNextStep(parseImageOptions([REGISTRY])))?.[0] ?? '');
  expect(await shell('kubectl get deployment/flyball -n flyball')).toContain('2/2');
});
