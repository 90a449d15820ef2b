// All that runs, for a checkout, a package and an image alike.

import { join } from 'node:path';
import { build } from 'rolldown';
import { compileBundle } from './compile-bundle.ts';
import { pageBundle } from './page-bundle.ts';
import { launcherBundles, MAIN, programBundle } from './program-bundle.ts';

/** Writes `dist/bundle` and `dist/dashboard` under `root`, which has the package's manifest. */
export async function writeDist(root: string): Promise<void> {
  await build(programBundle(root));
  await build(launcherBundles(root));
  await build(pageBundle(root));
  await compileBundle(join(root, MAIN));
}
