// A Kubernetes cluster to try things on. Two ways lead to one: kind, where Docker is, and the testbed of this project, which needs
// neither Docker nor the internet.

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Cluster } from './cluster.ts';
import { createKindCluster } from './kind.ts';
import { canRun } from './program.ts';
import { createTestbedCluster } from './testbed.ts';

/** Where the testbed is, if it is there. */
export const TESTBED = resolve(
  process.env.FLYBALL_TESTBED ?? new URL('../../../shared/kube', import.meta.url).pathname,
);

/** The version that is asked for, such as v1.35.12; by default that of the provider. */
export const KUBERNETES = process.env.KUBE;

/** Starts an empty cluster of this name, in place of an earlier one. */
export async function startCluster(name: string): Promise<Cluster> {
  if (existsSync(TESTBED)) return createTestbedCluster(TESTBED, name);
  if ((await canRun('kind')) && (await canRun('docker'))) return createKindCluster(name, KUBERNETES);
  throw new Error('no cluster can be had: install Docker and kind, or set FLYBALL_TESTBED');
}
