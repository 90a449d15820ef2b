// The images of a release, each for every architecture, with a copy of each SBOM beside them.

import { copyFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { COMPILED_FOLDER } from '../../cli/launcher/bundle-loader.ts';
import { MAIN } from '../bundle/program-bundle.ts';
import { SBOM_FILE } from '../bundle/sbom.ts';
import { APP_START, createAppLayer } from '../image/app-layer.ts';
import { ETCD_LABELS, readFlyballLabels } from '../image/labels.ts';
import { createNodeLayer } from '../image/node-layer.ts';
import { OWN_ARCHITECTURE, writeMultiArchImage } from '../image/oci-image.ts';
import { fetchDebianLibraries } from './debian-libraries.ts';
import { createEtcdLayer, ETCD_DOCS, ETCD_PROGRAM } from './etcd-layer.ts';
import { ARCHITECTURES, fetchNode } from './platforms.ts';
import type { Artifact, ReleaseBuild } from './release-build.ts';
import { ETCD_VERSION, VERSION } from './version.ts';

export async function writeFlyballImage({ registry, out, work }: ReleaseBuild): Promise<Artifact> {
  const stem = `flyball-${VERSION}-image`;
  const layers = new Map<string, string[]>();
  for (const arch of ARCHITECTURES) {
    const [node, app] = [join(work, `node-${arch}`), join(work, `app-${arch}`)];
    const libraries = fetchDebianLibraries(arch, join(work, `debian-${arch}`));
    createNodeLayer(node, fetchNode({ os: 'linux', arch }), libraries);
    await createAppLayer(app, libraries);
    const bundle = join(app, 'app', dirname(MAIN));
    // The code cache is valid only on the architecture that created it.
    if (arch !== OWN_ARCHITECTURE) rmSync(join(bundle, COMPILED_FOLDER), { recursive: true });
    copyFileSync(join(bundle, SBOM_FILE), join(out, `${stem}-${arch}.cdx.json`));
    layers.set(arch, [node, app]);
  }
  const artifact = { file: `${stem}.tar`, reference: `${registry}/flyball:${VERSION}` };
  const image = { name: artifact.reference, layers, labels: readFlyballLabels(), ...APP_START };
  await writeMultiArchImage(image, join(out, artifact.file));
  return artifact;
}

export async function writeEtcdImage({ registry, out, work }: ReleaseBuild): Promise<Artifact> {
  const stem = `etcd-${ETCD_VERSION}-image`;
  const layers = new Map<string, string[]>();
  for (const arch of ARCHITECTURES) {
    const layer = join(work, `etcd-${arch}`);
    createEtcdLayer(layer, arch);
    copyFileSync(join(layer, ETCD_DOCS, SBOM_FILE), join(out, `${stem}-${arch}.cdx.json`));
    layers.set(arch, [layer]);
  }
  const artifact = { file: `${stem}.tar`, reference: `${registry}/etcd:${ETCD_VERSION}` };
  const image = {
    name: artifact.reference,
    layers,
    command: [ETCD_PROGRAM],
    user: APP_START.user,
    labels: ETCD_LABELS,
  };
  await writeMultiArchImage(image, join(out, artifact.file));
  return artifact;
}
