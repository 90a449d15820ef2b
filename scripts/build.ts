// Builds what bin/flyball runs, and the TypeScript client. Run: node scripts/build.ts

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { bundleSingleFile } from './bundle/single-file.ts';
import { writeDist } from './bundle/write-dist.ts';

const ROOT = join(import.meta.dirname, '..');

// An installed package cannot run the mock from its sources: Node strips no types below node_modules.
const mock = await bundleSingleFile('examples/provider/main.ts', join(ROOT, 'dist/mock-provider.mjs'));
await writeDist(ROOT, { bundles: [mock] });
execFileSync(process.execPath, ['node_modules/typescript/bin/tsc', '-b', 'clients/typescript'], {
  cwd: ROOT,
  stdio: 'inherit',
});
