// `kubectl flyball` as a single executable of Node (https://nodejs.org/api/single-executable-applications.html).

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative, resolve } from 'node:path';
import { rolldown } from 'rolldown';
import { ETCD_CONTRACTS } from '../bundle/etcd-contracts.ts';
import { LAZY_PRICES } from '../bundle/price-data.ts';

const ROOT = new URL('../../', import.meta.url).pathname;

/** The code of the plugin as one module, and the source files that are in it, from the root of the checkout. */
export async function bundlePlugin(): Promise<{
  readonly code: string;
  readonly sources: readonly string[];
}> {
  const bundle = await rolldown({
    input: join(ROOT, 'cli/kube/main.ts'),
    platform: 'node',
    plugins: [ETCD_CONTRACTS, LAZY_PRICES],
  });
  const { output } = await bundle.generate({ format: 'esm', codeSplitting: false });
  await bundle.close();
  const [{ code, modules }] = output;
  const used = Object.entries(modules).filter(([, { renderedLength }]) => renderedLength > 0);
  return { code, sources: used.map(([path]) => relative(ROOT, path)) };
}

/** Writes the plugin for the operating system and architecture of the Node that runs this script. */
export async function writePlugin(file: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-plugin-'));
  try {
    const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as { version: string };
    const settings = {
      main: 'main.js',
      mainFormat: 'module',
      assets: { version: 'version' },
      output: resolve(file),
      // Ignore the user's NODE_OPTIONS, which are meant for their own programs.
      execArgvExtension: 'none',
      disableExperimentalSEAWarning: true,
    };
    writeFileSync(join(folder, 'main.js'), (await bundlePlugin()).code);
    writeFileSync(join(folder, 'version'), version);
    writeFileSync(join(folder, 'sea.json'), JSON.stringify(settings));
    execFileSync(process.execPath, ['--build-sea', 'sea.json'], { cwd: folder, stdio: 'pipe' });
    // macOS refuses to run a binary with an invalid signature.
    if (process.platform === 'darwin') execFileSync('codesign', ['--force', '--sign', '-', file]);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
