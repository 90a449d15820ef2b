// What the images of `make image` contain. The Dockerfile only copies these layers, and a test compares its stages with
// this list.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { APP_START, createAppLayer } from './app-layer.ts';
import { createExamplesLayer } from './examples-layer.ts';
import { createNodeLayer, NODE_PROGRAM } from './node-layer.ts';

/** Each image has the layer `node` and its own `layer`, which is also the name of its stage in the Dockerfile. */
export const IMAGES = [
  { repository: 'flyball', layer: 'app', create: createAppLayer, command: APP_START.command },
  { repository: 'flyball-examples', layer: 'examples', create: createExamplesLayer, command: [NODE_PROGRAM] },
] as const;

/** Creates each layer as a subfolder of `folder`, for this machine's architecture. Needs Linux. */
export async function createLayers(folder: string): Promise<void> {
  createNodeLayer(join(folder, 'node'));
  for (const { layer, create } of IMAGES) await create(join(folder, layer));
  // The images' user must be able to read the files, whatever the umask of the checkout and of this process.
  execFileSync('chmod', ['-R', 'a+rX', folder]);
}
