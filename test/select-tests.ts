// Selects the tests that depend on a setting, so that a long suite that varies it does not repeat the others.

import { readFileSync } from 'node:fs';

/**
 * A call of `it` or `test`, as the formatter lays it out. It continues over blank and further indented lines, and over
 * those that close a bracket at its own indentation.
 */
const TEST = /^( *)(?:it|test)[.(].*(?:\n(?:\1[ )\]}].*)?$)*/gm;

/** Imports and comments, which may name a setting without using it. */
const NOT_CODE = /^(?:import .*| *(?:\/\/|\/?\*).*)$/gm;

/**
 * Returns the lines by which vitest knows the tests whose source matches `pattern`. Returns `all` if the pattern also
 * matches outside a test, because any test may call that code.
 */
export function findTestLines(source: string, pattern: RegExp): readonly number[] | 'all' {
  const code = source.replaceAll(NOT_CODE, '');
  if (pattern.test(code.replaceAll(TEST, ''))) return 'all';
  const tests = [...code.matchAll(TEST)].filter(([text]) => pattern.test(text));
  return tests.map(({ 0: text, 1: indent, index }) => {
    // The line of `it.each(cases)(name, body)` is the one on which its cases end.
    const endOfCases = new RegExp(`^${indent}(?=(?:it|test)\\.|[)\\]}]).*\\)\\(`, 'm');
    return code.slice(0, index + Math.max(0, text.search(endOfCases))).split('\n').length;
  });
}

/** Returns the arguments of `vitest run` for the tests in `files` that match `pattern`: FILE or FILE:LINE. */
export function selectTests(files: readonly string[], pattern: RegExp): readonly string[] {
  return files.flatMap((file) => {
    const lines = findTestLines(readFileSync(file, 'utf8'), pattern);
    return lines === 'all' ? file : lines.map((line) => `${file}:${line}`);
  });
}
