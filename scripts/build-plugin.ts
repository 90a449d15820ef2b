// Builds `kubectl flyball` as one file. Run: node scripts/build-plugin.ts

import { statSync } from 'node:fs';
import { writePlugin } from './plugin/plugin-file.ts';

const FILE = 'kubectl-flyball';

await writePlugin(FILE);
console.log(`${Math.round(statSync(FILE).size / 2 ** 20)} MiB in ${FILE}: copy it to a folder of your PATH`);
