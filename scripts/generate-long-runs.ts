// Writes the table of CONTRIBUTING.md that names the long suites for each folder.
// Run: node scripts/generate-long-runs.ts

import { readFileSync, writeFileSync } from 'node:fs';
import { SCOPES } from './long-runs/scopes.ts';
import { code, fillSections, table } from './reference/markdown.ts';

const page = new URL('../CONTRIBUTING.md', import.meta.url);
const rows = SCOPES.map(({ paths, suites }) =>
  [paths, suites].map((names) => names.map(code).join(', ') || 'none'),
);
const scopes = table(
  ['after a change to', 'these suites are due'],
  [...rows, ['any other source, such as `package.json`', 'all']],
);
writeFileSync(page, fillSections(readFileSync(page, 'utf8'), { scopes }));
