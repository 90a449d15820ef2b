// Writes the runnable files, which are the same for a checkout, a package and an image.

import { createHash } from 'node:crypto';
import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { build, type RolldownOutput } from 'rolldown';
import { BUILD_ID_FILE } from '../../cli/launcher/build-id.ts';
import { findBundledPackages, toLicenseText } from './bundled-packages.ts';
import { compileBundle } from './compile-bundle.ts';
import { pageBundle } from './page-bundle.ts';
import { findDataSources } from './price-data.ts';
import { launcherBundles, MAIN, programBundle } from './program-bundle.ts';
import { type Component, NODE_COMPONENT, SBOM_FILE, toComponent, toSbomText } from './sbom.ts';

/** Components that a package or image ships in addition to the program and the web UI. */
export type ShippedBeside = {
  readonly bundles?: readonly RolldownOutput[];
  readonly components?: readonly Component[];
};

/**
 * Writes `dist/bundle` and `dist/dashboard` under `root`, which has the package's manifest. The licences and the SBOM in
 * `dist/bundle` cover both, and what is shipped beside them.
 */
export async function writeDist(
  root: string,
  { bundles = [], components = [] }: ShippedBeside,
): Promise<void> {
  const folder = dirname(join(root, MAIN));
  // Build in a separate folder, because running sidecars still load files from the old bundle.
  const unfinished = `${folder}.new`;
  const program = await build(programBundle(unfinished));
  const id = createHash('sha256');
  for (const file of program.output) if (file.type === 'chunk') id.update(file.fileName).update(file.code);
  writeFileSync(join(unfinished, BUILD_ID_FILE), id.digest('hex'));
  const launchers = await build(launcherBundles(unfinished));
  cpSync(join(import.meta.dirname, '../../sidecar/front-ends/capture/hooks'), join(unfinished, 'hooks'), {
    recursive: true,
  });
  const page = await build(pageBundle(root));

  const packages = [...findBundledPackages([program, ...launchers, page, ...bundles]), ...findDataSources()];
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const all = [...packages.map(toComponent), NODE_COMPONENT, ...components];
  writeFileSync(join(unfinished, 'licenses.txt'), toLicenseText(packages));
  writeFileSync(join(unfinished, SBOM_FILE), toSbomText(manifest, all));

  await compileBundle(join(unfinished, basename(MAIN)));
  rmSync(folder, { recursive: true, force: true });
  renameSync(unfinished, folder);
}
