// The kubectl plugin of a release: for each platform, the built package with that platform's Node. It is not the single
// file of `make plugin`, because changing Node's file breaks its signature, without which macOS does not start it.

import { cpSync, readdirSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { stringify } from 'yaml';
import { COMPILED_FOLDER } from '../../cli/launcher/bundle-loader.ts';
import { hashFile, OWN_ARCHITECTURE } from '../image/oci-image.ts';
import { writeTar } from '../image/tar.ts';
import { ARCHITECTURES, fetchNode, type Platform, SYSTEMS, shipsNode } from './platforms.ts';
import type { ReleaseBuild } from './release-build.ts';
import { VERSION } from './version.ts';

const ROOT = join(import.meta.dirname, '../..');
const PROGRAM = 'bin/kubectl-flyball';
const FILES = [PROGRAM, 'dist/bundle', 'dist/dashboard', 'package.json', 'LICENSE'];
/** An archive without Node has these, which find the user's own. */
const NODE_INSTALLER = ['bin/install-node', 'bin/node.sha256'];

/**
 * Writes the archives, and their manifest for krew (https://krew.sigs.k8s.io/docs/developer-guide/plugin-manifest/).
 * With an empty `downloadUrl`, krew needs `--archive`. Needs `make build` first.
 */
export async function writePlugins(build: ReleaseBuild, downloadUrl: string): Promise<void> {
  const platforms: object[] = [];
  for (const platform of SYSTEMS.flatMap((os) => ARCHITECTURES.map((arch) => ({ os, arch })))) {
    const file = writePluginArchive(build, platform);
    platforms.push({
      selector: { matchLabels: platform },
      uri: downloadUrl === '' ? file : `${downloadUrl.replace(/\/+$/, '')}/${file}`,
      sha256: await hashFile(join(build.out, file)),
      bin: PROGRAM,
    });
  }
  const manifest = {
    apiVersion: 'krew.googlecontainertools.github.com/v1alpha2',
    kind: 'Plugin',
    metadata: { name: 'flyball' },
    spec: {
      version: `v${VERSION}`,
      shortDescription: 'Inspect, stop and budget AI agents',
      description:
        'Checks an installation of Flyball, shows what agents spend, and stops or approves their calls.',
      platforms,
    },
  };
  // krew requires the plugin's name as the file name.
  writeFileSync(join(build.out, 'flyball.yaml'), stringify(manifest));
}

function writePluginArchive({ out, work }: ReleaseBuild, { os, arch }: Platform): string {
  const name = `kubectl-flyball-${VERSION}-${os}-${arch}`;
  const folder = join(work, name);
  // The code cache is valid only on the platform that created it.
  const isOwn = os === process.platform && arch === OWN_ARCHITECTURE;
  const filter = (path: string): boolean => isOwn || basename(path) !== COMPILED_FOLDER;
  const hasNode = shipsNode({ os, arch });
  for (const file of hasNode ? FILES : [...FILES, ...NODE_INSTALLER])
    cpSync(join(ROOT, file), join(folder, file), { recursive: true, dereference: true, filter });
  if (hasNode) {
    const node = fetchNode({ os, arch });
    cpSync(node.program, join(folder, 'dist/node'));
    cpSync(node.license, join(folder, 'dist/node.LICENSE'));
  }
  writeTar(join(out, `${name}.tar.gz`), folder, readdirSync(folder).sort());
  return `${name}.tar.gz`;
}
