// Writes the tables of docs/routes.md. Run: node scripts/generate-route-docs.ts

import { readFileSync, writeFileSync } from 'node:fs';
import { renderRoutesPage } from './route-table.ts';

const page = new URL('../docs/routes.md', import.meta.url);
writeFileSync(page, renderRoutesPage(readFileSync(page, 'utf8')));
