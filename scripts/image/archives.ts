// Builds the images of `make image` as archives. The layers need a Linux of the images' architecture: this machine if it
// is one, and otherwise a container that the Dockerfile describes.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { VERSION } from '../release/version.ts';
import { APP_START } from './app-layer.ts';
import { requireContainerEngine } from './container-engine.ts';
import { isInstalled, runVisibly } from './host-programs.ts';
import { createLayers, IMAGES } from './images.ts';
import { readFlyballLabels } from './labels.ts';
import { OWN_ARCHITECTURE, writeImage } from './oci-image.ts';
import type { ImageOptions } from './options.ts';
import { startLayers } from './start-layers.ts';

const ROOT = join(import.meta.dirname, '../..');

/** An image's NAME:TAG, and its file in the format of `docker save`. */
export type Archive = { readonly name: string; readonly file: string };

type Planned = Archive & (typeof IMAGES)[number];

/**
 * Writes an archive of each image to the current folder.
 *
 * @throws Error if the build fails, needs a container engine and none is running, or gives an image that does not start.
 */
export async function writeArchives({ registry, architecture }: ImageOptions): Promise<readonly Archive[]> {
  const images = IMAGES.map((image) => ({
    ...image,
    name: `${registry}/${image.repository}:${VERSION}`,
    file: `${image.repository}.tar`,
  }));
  if (process.platform === 'linux' && architecture === OWN_ARCHITECTURE && isInstalled('ldd'))
    await buildOnThisMachine(images);
  else await buildInContainer(images, `linux/${architecture}`);
  return images;
}

async function buildOnThisMachine(images: readonly Planned[]): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-image-'));
  const layerOf = (name = ''): string => join(folder, 'layers', name);
  const labels = readFlyballLabels();
  try {
    await createLayers(layerOf());
    for (const { name, file, layer, command } of images) {
      const image = { name, layers: ['node', layer].map(layerOf), command, user: APP_START.user, labels };
      console.log(startLayers(image, join(folder, layer)));
      await writeImage(image, file);
    }
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function buildInContainer(images: readonly Planned[], platform: string): Promise<void> {
  const engine = await requireContainerEngine(`a build for ${platform} on this machine`, process.env);
  const labels = Object.entries(readFlyballLabels()).flatMap(([key, value]) => [
    '--label',
    `${key}=${value}`,
  ]);
  for (const { name, file, layer } of images) {
    runVisibly(engine, ['build', '--platform', platform, '--target', layer, '--tag', name, ...labels, ROOT]);
    runVisibly(engine, ['run', '--rm', '--network=none', '--platform', platform, name, '--version']);
    // Podman does not overwrite an archive.
    rmSync(file, { force: true });
    runVisibly(engine, ['save', '--output', file, name]);
  }
}
