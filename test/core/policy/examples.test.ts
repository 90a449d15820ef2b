import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { renderJsonSchema } from '../../../core/policy/json-schema.ts';
import { parsePolicies, parsePolicy } from '../../../core/policy/parse.ts';
import { TOOLS_PAGE } from '../../../core/policy/warnings/tool-warnings.ts';
import { fitsSchema } from './schema-check.ts';

const folder = new URL('../../../examples/policies/', import.meta.url);
const schema = JSON.parse(renderJsonSchema());
const files = readdirSync(folder).filter((name) => name.endsWith('.yaml'));

function readDocuments(file: string): unknown[] {
  return parseAllDocuments(readFileSync(new URL(file, folder), 'utf8')).map((document) => document.toJS());
}

describe('examples/policies', () => {
  it.each(files)('%s passes the parser and the schema, with warnings only about tools', (file) => {
    for (const document of readDocuments(file)) {
      const parsed = parsePolicy(document);
      expect(parsed.kind).toBe('valid');
      const warnings = parsed.kind === 'valid' ? parsed.warnings : [];
      expect(warnings.filter((warning) => !warning.endsWith(TOOLS_PAGE))).toEqual([]);
      expect(fitsSchema(schema, document)).toBe(true);
    }
  });

  it('can all be active together', () => {
    const parsed = parsePolicies(files.flatMap(readDocuments));
    expect(parsed.length).toBeGreaterThanOrEqual(6);
    expect(parsed.filter(({ kind }) => kind !== 'valid')).toEqual([]);
  });

  it.each(files)('%s starts with a description of its purpose', (file) => {
    const lines = readFileSync(new URL(file, folder), 'utf8').split('\n');
    expect(lines.slice(0, 2).every((line) => line.startsWith('# '))).toBe(true);
  });
});
