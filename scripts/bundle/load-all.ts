// Loads every file of a bundle except entry points. Run: node scripts/bundle/load-all.ts FOLDER

import { readdirSync } from 'node:fs';
import { createBundleLoader } from '../../cli/launcher/bundle-loader.ts';

const [folder = ''] = process.argv.slice(2);
const files = readdirSync(folder);
const load = createBundleLoader(folder);
for (const file of files)
  if (file.endsWith('.cjs') && !files.includes(file.replace(/cjs$/, 'js'))) load(`./${file}`);
