// Chooses how clusters are made: with kind, or with the testbed that FLYBALL_TESTBED names. See CONTRIBUTING.md#clusters.

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Cluster } from './cluster.ts';
import { createKindCluster } from './kind.ts';
import { createTestbedCluster } from './testbed.ts';

/** The folder of the testbed, or undefined for kind. Throws if FLYBALL_TESTBED names something else. */
export function findTestbed(env = process.env): string | undefined {
  const folder = env.FLYBALL_TESTBED;
  if (!folder) return undefined;
  if (!existsSync(join(folder, 'up')))
    throw new Error(
      `FLYBALL_TESTBED: "${folder}" has no script "up": correct the path, or unset it to use kind`,
    );
  return resolve(folder);
}

/** Starts an empty cluster, replacing any existing one with this name. */
export async function startCluster(name: string, env = process.env): Promise<Cluster> {
  const testbed = findTestbed(env);
  return testbed === undefined ? createKindCluster(name, env) : createTestbedCluster(testbed, name, env);
}
