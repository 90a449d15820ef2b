// Builds what bin/flyball runs. Run: node scripts/build.ts

import { join } from 'node:path';
import { writeDist } from './bundle/write-dist.ts';

await writeDist(join(import.meta.dirname, '..'));
