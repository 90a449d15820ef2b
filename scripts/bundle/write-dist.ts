// Writes the runnable files, which are the same for a checkout, a package and an image.

import { createHash } from 'node:crypto';
import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { build } from 'rolldown';
import { BUILD_ID_FILE } from '../../cli/launcher/build-id.ts';
import { compileBundle } from './compile-bundle.ts';
import { pageBundle } from './page-bundle.ts';
import { launcherBundles, MAIN, programBundle } from './program-bundle.ts';

/** Writes `dist/bundle` and `dist/dashboard` under `root`, which has the package's manifest. */
export async function writeDist(root: string): Promise<void> {
  const folder = dirname(join(root, MAIN));
  // Build in a separate folder, because running sidecars still load files from the old bundle.
  const unfinished = `${folder}.new`;
  const { output } = await build(programBundle(unfinished));
  const id = createHash('sha256');
  for (const file of output) if (file.type === 'chunk') id.update(file.fileName).update(file.code);
  writeFileSync(join(unfinished, BUILD_ID_FILE), id.digest('hex'));
  await build(launcherBundles(unfinished));
  await build(pageBundle(root));
  await compileBundle(join(unfinished, basename(MAIN)));
  rmSync(folder, { recursive: true, force: true });
  renameSync(unfinished, folder);
}
