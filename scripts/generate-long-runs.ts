// Writes the table of CONTRIBUTING.md that names the long suites for each folder.
// Run: node scripts/generate-long-runs.ts

import { readFileSync, writeFileSync } from 'node:fs';
import { SCOPES } from './long-runs/scopes.ts';
import { code, fillSections, table } from './reference/markdown.ts';

const page = new URL('../CONTRIBUTING.md', import.meta.url);
const rows = SCOPES.map(({ paths, suites }) => [paths, suites].map((names) => names.map(code).join(', ')));
const scopes = table(
  ['after a change to', 'run `make` with'],
  [...rows, ['any other source, such as `package.json`', '`long-runs`']],
);
writeFileSync(page, fillSections(readFileSync(page, 'utf8'), { scopes }));
