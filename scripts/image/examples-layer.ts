// The image layer with the programs of examples/kubernetes, and the mocks of examples/service.

import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { findBundledPackages, toLicenseText } from '../bundle/bundled-packages.ts';
import { bundleSingleFile } from '../bundle/single-file.ts';

const ROOT = join(import.meta.dirname, '../..');

/** Creates the layer in `directory`. */
export async function createExamplesLayer(directory: string): Promise<void> {
  const app = join(directory, 'app');
  const bundles = [
    await bundleSingleFile('examples/kubernetes/agent.ts', join(app, 'agent.mjs')),
    await bundleSingleFile('examples/provider/main.ts', join(app, 'provider.mjs')),
    await bundleSingleFile('examples/service/main.ts', join(app, 'service-mocks.mjs')),
  ];
  cpSync(join(ROOT, 'LICENSE'), join(app, 'LICENSE'));
  writeFileSync(join(app, 'licenses.txt'), toLicenseText(findBundledPackages(bundles)));
}
