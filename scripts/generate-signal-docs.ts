// Writes the generated sections of docs/signals.md. Run: node scripts/generate-signal-docs.ts

import { readFileSync, writeFileSync } from 'node:fs';
import { renderSignalsPage } from '../sidecar/protocol/signals-reference.ts';
import { renderClientSections } from './client-table.ts';
import { renderSdkSection } from './sdk-matrix.ts';

const page = new URL('../docs/signals.md', import.meta.url);
const seenIn = (folder: string) =>
  JSON.parse(readFileSync(new URL(`../test/${folder}/results.json`, import.meta.url), 'utf8'));
const text = renderSdkSection(renderSignalsPage(readFileSync(page, 'utf8')), seenIn('sdk'));
writeFileSync(
  page,
  renderClientSections(text, seenIn('clients'), seenIn('clients/tools'), seenIn('clients/capture')),
);
