// The entry point that Node runs. The bundle has one copy of this file per program. NAME.js runs NAME.cjs.

import { basename } from 'node:path';
import { createBundleLoader } from './bundle-loader.ts';
import { nameSourcesInStacks } from './source-lines.ts';

nameSourcesInStacks(import.meta.dirname);
createBundleLoader(import.meta.dirname)(`./${basename(import.meta.filename, '.js')}.cjs`);
