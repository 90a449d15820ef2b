// The image layer with Flyball itself, as `make build` builds it.

import { chmodSync, cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { MAIN } from '../bundle/program-bundle.ts';
import { writeDist } from '../bundle/write-dist.ts';
import { NODE_PROGRAM } from './node-layer.ts';
import type { Image } from './oci-image.ts';
import { describeSystemLibraries, findSystemLibraries } from './system-libraries.ts';

/** The command and user of an image that has this layer on top of the Node layer. */
export const APP_START: Pick<Image, 'command' | 'user'> = {
  // The flags are those of bin/flyball: design/adr/0053-memory-and-start.md.
  command: [NODE_PROGRAM, '--max-semi-space-size=8', '--no-concurrent-recompilation', `/app/${MAIN}`],
  user: '65532:65532',
};

/** Creates the layer in `directory`. Its SBOM covers the Node layer too, which has these `libraries`. */
export async function createAppLayer(directory: string, libraries = findSystemLibraries()): Promise<void> {
  const app = join(directory, 'app');
  for (const file of ['package.json', 'LICENSE'])
    cpSync(new URL(`../../${file}`, import.meta.url), join(app, file));
  await writeDist(app, { components: describeSystemLibraries(libraries) });
  addCommand(directory);
}

/** Adds `flyball` to a layer, for `docker exec` and `kubectl exec`. The image has no shell to run bin/flyball. */
export function addCommand(directory: string): void {
  const command = join(directory, 'usr/local/bin/flyball');
  mkdirSync(dirname(command), { recursive: true });
  writeFileSync(command, `#!${NODE_PROGRAM}\nimport('/app/${MAIN}');\n`);
  chmodSync(command, 0o755);
}
