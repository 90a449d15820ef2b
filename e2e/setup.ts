// Setup shared by all clusters of a test run. Called by vitest.

import { findTestbed, startCluster } from './cluster/start-cluster.ts';
import { prebuildImages } from './images.ts';

export async function setup(): Promise<() => Promise<void>> {
  // The testbed unpacks its programs for the first cluster, and each cluster that ends restores the kernel's settings
  // from its start. So one starts before those that run side by side, and ends after them.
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
