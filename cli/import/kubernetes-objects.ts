// Finds the configurations inside the Kubernetes objects that hold them in a cluster.

import { Problem } from '../../lib/runtime/problem.ts';
import { toPlainLines } from '../../lib/runtime/text-file.ts';
import { readSource } from './read-source.ts';
import type { SourceValue } from './source-value.ts';

/** Matches the entries that must parse. Other entries may be scripts or variables. */
const CONFIG_FILE = /\.(?:ya?ml|json5?)$|^values$/;

/** Matches a line that opens a literal block of YAML, which is the only kind of string that keeps its lines. */
const LITERAL_BLOCK = /:\s+\|[-+\d]*\s*(?:#.*)?$/;

/**
 * Replaces each ConfigMap, Secret, Flux HelmRelease and Argo CD Application with the documents in it. `text` is the file
 * that `documents` came from. Throws a Problem (INVALID) if a YAML or JSON file in an object cannot be parsed.
 */
export function unwrapManifests(documents: readonly SourceValue[], text: string): SourceValue[] {
  const lines = toPlainLines(text).split('\n');
  return documents.flatMap((document) => unwrap(document, lines));
}

function unwrap(object: SourceValue, lines: readonly string[]): SourceValue[] {
  const read = (entry: SourceValue): SourceValue[] => readEntry(entry, entry.text, lines);
  const spec = object.field('spec');
  switch (object.field('kind').text) {
    case 'List':
      return object.field('items').children.flatMap((item) => unwrap(item, lines));
    case 'ConfigMap':
      return object.field('data').children.flatMap(read);
    case 'Secret':
      return [
        ...object.field('stringData').children.flatMap(read),
        ...object
          .field('data')
          .children.flatMap((entry) =>
            readEntry(entry, Buffer.from(entry.text ?? '', 'base64').toString(), []),
          ),
      ];
    case 'HelmRelease':
      return [spec.field('values')];
    case 'Application':
      return [spec.field('source'), ...spec.field('sources').children]
        .map((source) => source.field('helm').field('valuesObject', 'values'))
        .flatMap((values) => (values.text === undefined ? values : read(values)));
    default:
      return [object];
  }
}

function readEntry(
  { key, line }: SourceValue,
  text: string | undefined,
  lines: readonly string[],
): SourceValue[] {
  const keepsLines = LITERAL_BLOCK.test(lines[line - 1] ?? '');
  try {
    return readSource(text ?? '', (inner) => (keepsLines ? line + inner : line));
  } catch (error) {
    if (error instanceof Problem && !CONFIG_FILE.test(key)) return [];
    throw error;
  }
}
