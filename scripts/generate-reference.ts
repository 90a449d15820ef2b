// Writes the generated sections of docs/reference/, and the JSON Schema of policies.
// Run: node scripts/generate-reference.ts

import { readFileSync, writeFileSync } from 'node:fs';
import { renderJsonSchema } from '../core/policy/json-schema.ts';
import { fillSections } from './reference/markdown.ts';
import { PAGES } from './reference/pages.ts';

const docs = new URL('../docs/', import.meta.url);
for (const [name, sections] of Object.entries(PAGES)) {
  const page = new URL(`reference/${name}`, docs);
  writeFileSync(page, fillSections(readFileSync(page, 'utf8'), sections));
}
writeFileSync(new URL('ratelimitpolicy.schema.json', docs), renderJsonSchema());
