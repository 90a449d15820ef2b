// Builds what bin/flyball runs, and the TypeScript client. Run: node scripts/build.ts

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { writeDist } from './bundle/write-dist.ts';

const ROOT = join(import.meta.dirname, '..');

await writeDist(ROOT);
execFileSync(process.execPath, ['node_modules/typescript/bin/tsc', '-b', 'clients/typescript'], {
  cwd: ROOT,
  stdio: 'inherit',
});
