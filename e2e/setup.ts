// Setup shared by all clusters of a test run. Called by vitest.

import { findTestbed, startCluster } from './cluster/start-cluster.ts';
import { prebuildImages } from './images.ts';

export async function setup(): Promise<() => Promise<void>> {
  // The testbed unpacks its binaries when the first cluster starts, and each cluster restores the original kernel
  // settings when it stops. So one cluster starts before the parallel ones and stops after them.
  const first = findTestbed() === undefined ? undefined : await startCluster('flyball-first');
  const removeImages = await prebuildImages().catch(async (error: unknown) => {
    await first?.stop();
    throw error;
  });
  return async () => {
    removeImages();
    await first?.stop();
  };
}
