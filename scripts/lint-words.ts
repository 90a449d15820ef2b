// One word for each idea: pages and comments use the words of the glossary. Values for programs stand in backticks.

import { globSync, readFileSync } from 'node:fs';

/** The word to use, and the words that it replaces. */
const WORDS: Readonly<Record<string, RegExp>> = {
  active: /\bin force\b/i,
  again: /\banew\b/i,
  'persists across restarts': /\boutlives? the process\b/i,
  sidecar: /\b(guest|borrower|stranger)s?\b/i,
  'new call': /\bnewcomers?\b/i,
  lease: /\b(lends?|lent)\b/i,
  'admission queue': /\bwaiting room\b/i,
  denial: /(?<!model's )\brefusals?\b/i,
  'decision log': /\bledger\b/i,
  'reference model': /\bdumb twin\b/i,
};

const FILES = [
  '*.md',
  'docs/**/*.md',
  '{core,lib,web,sidecar,operator,cli}/**/*.{ts,tsx}',
  'proto/**/*.proto',
];

const COMMENT = /^\s*(\/\/|\/?\*)/;

function problemsOf(line: string): string[] {
  const prose = line.replaceAll(/`[^`]*`/g, '');
  return Object.entries(WORDS).flatMap(([word, replaced]) => {
    const found = replaced.exec(prose);
    return found === null ? [] : [`say "${word}", not "${found[0]}"`];
  });
}

const problems = globSync(FILES).flatMap((file) =>
  readFileSync(file, 'utf8')
    .split('\n')
    .flatMap((line, at) =>
      file.endsWith('.md') || COMMENT.test(line)
        ? problemsOf(line).map((problem) => `${file}:${at + 1}: ${problem}`)
        : [],
    ),
);
for (const problem of problems) console.error(problem);
process.exitCode = problems.length > 0 ? 1 : 0;
