// Parses documents as kubectl does: YAML separated by `---`, or concatenated JSON objects.
// Flyball is stricter than kubectl in three ways. A key must not appear twice in a map, continuation lines inside
// `[...]` and `{...}` must be indented, and a string that begins with `!` must be quoted (yaml-finding.ts).

import {
  type Document,
  isScalar,
  LineCounter,
  parseAllDocuments,
  type Scalar,
  visit,
  type YAMLError,
  type YAMLMap,
} from 'yaml';
import { parseJsonText } from '../../core/common/json-text.ts';
import { findMistake } from '../../lib/runtime/syntax-hint.ts';
import { toPlainLines } from '../../lib/runtime/text-file.ts';
import { KUBECTL_SCHEMA } from './kubectl-schema.ts';

export type YamlDocument = {
  readonly parsed: Document.Parsed;
  /** The text that the ranges of `parsed` refer to. In YAML, all documents of a file share the same string. */
  readonly text: string;
  /**
   * This document's range in `text`. It starts where the previous document ends, and extends to the end of this
   * document or the end of the text.
   */
  readonly span: readonly [start: number, end: number];
  /** Converts an offset in `text` to a position in the file. */
  positionAt(at: number): { readonly line: number; readonly col: number };
};

type YamlError = Pick<YAMLError, 'code' | 'message' | 'pos'>;

type ParseOptions = NonNullable<Parameters<typeof parseAllDocuments>[1]>;

/**
 * Returns all documents, including empty and invalid ones. `text` may contain byte order marks and any line endings.
 */
export function readDocuments(text: string, options: ParseOptions = {}): YamlDocument[] {
  const plain = toPlainLines(text);
  let linesBefore = 0;
  return (splitJsonStream(plain) ?? [plain]).flatMap((part) => {
    const documents = parseDocuments(toPlainLines(part), { ...KUBECTL_SCHEMA, ...options }, linesBefore);
    linesBefore += part.split('\n').length - 1;
    return documents;
  });
}

/** Parses `text` without preprocessing, using the library's rules and `options`. See `errorsOf`. */
export function parseDocuments(text: string, options: ParseOptions, linesBefore = 0): YamlDocument[] {
  const lineCounter = new LineCounter();
  const positionAt: YamlDocument['positionAt'] = (at) => {
    const { line, col } = lineCounter.linePos(at);
    return { line: linesBefore + line, col };
  };
  // The library creates an Error for each unknown tag. Building their stack traces and source excerpts would take most
  // of the parsing time.
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  try {
    const all = parseAllDocuments(text, {
      ...options,
      uniqueKeys: false,
      lineCounter,
      prettyErrors: false,
      logLevel: 'error',
    });
    const endOf = (i: number): number => (i === all.length - 1 ? text.length : (all[i]?.range[2] ?? 0));
    return [...all].map((parsed, i) => ({ parsed, text, span: [endOf(i - 1), endOf(i)], positionAt }));
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}

/** Returns syntax errors and duplicate keys. The library's own duplicate check is disabled because it is quadratic. */
export function errorsOf({ parsed }: YamlDocument): YamlError[] {
  const errors: YamlError[] = [...parsed.errors];
  visit(parsed, {
    Map: (_, map) => {
      for (const { range } of repeatedKeys(map))
        errors.push({
          code: 'DUPLICATE_KEY',
          message: 'Map keys must be unique',
          pos: [range?.[0] ?? 0, range?.[1] ?? 0],
        });
    },
  });
  return errors;
}

/** Returns the keys of a map that duplicate an earlier key. */
export function repeatedKeys({ items }: YAMLMap): Scalar[] {
  const seen = new Set<unknown>();
  const keys = items.map(({ key }) => key).filter((key) => isScalar(key));
  return keys.filter(({ value }) => seen.size === seen.add(value).size);
}

/** Whether a document has only comments or `null`. kubectl skips it. */
export function isEmpty({ parsed: { errors, contents } }: YamlDocument): boolean {
  return errors.length === 0 && (contents === null || (isScalar(contents) && contents.value === null));
}

/** Returns the root cause of a document's syntax errors, if it is a common mistake. */
export function findCause({ parsed, text, span, positionAt }: YamlDocument): ReturnType<typeof findMistake> {
  const slip = parsed.errors.length > 0 ? findMistake(text.slice(...span)) : undefined;
  return slip && { ...slip, line: positionAt(span[0]).line - 1 + slip.line };
}

/** A syntax error as one line, with its position. */
export function describeError({ positionAt }: YamlDocument, { message, pos }: YamlError): string {
  const { line, col } = positionAt(pos[0]);
  return `${message.split('\n', 1)[0]} at line ${line}, column ${col}`;
}

/** Splits concatenated JSON objects. Returns undefined for any other input. */
function splitJsonStream(text: string): string[] | undefined {
  if (!/^\s*\{\s*["}]/.test(text)) return undefined;
  const starts = [0, ...endsOfObjects(text).slice(0, -1)];
  const parts = starts.map((start, i) => text.slice(start, starts[i + 1]));
  // The last object may be truncated, which is reported when it is parsed.
  const isJson = (part: string, i: number): boolean =>
    i === parts.length - 1 ? /^\s*\{/.test(part) : parseJsonText(part.trim()) !== undefined;
  return parts.length > 1 && parts.every(isJson) ? parts : undefined;
}

/** Returns the end offset of each top-level object. An unclosed object extends to the end of the input. */
function endsOfObjects(text: string): number[] {
  const ends: number[] = [];
  let depth = 0;
  let isInText = false;
  for (const { 0: mark, index } of text.matchAll(/\\.|["{}]/g)) {
    if (mark === '"') isInText = !isInText;
    if (isInText) continue;
    if (mark === '{') depth += 1;
    if (mark === '}' && --depth === 0) ends.push(index + 1);
  }
  return depth === 0 ? ends : [...ends, text.length];
}
