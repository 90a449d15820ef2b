// Diagnoses common causes of syntax errors, where a parser would only report an unexpected token.

import { lineAt, oddCharacterHint } from './odd-character.ts';

type Mistake = readonly [pattern: RegExp, description: string];

/** Copy-and-paste artifacts that are not valid YAML or JSON. */
const PASTED: readonly Mistake[] = [
  [/^```/m, 'a Markdown code fence: remove the lines with ```'],
  [/^[ \t]*\/[/*]/m, 'a comment that begins with a slash: remove it'],
  [/^<{7} /m, 'a git merge conflict: keep one side, and remove the lines with <<<, === and >>>'],
  [
    /^[ \t]*[–—−•]-?(?:\s|$)/m,
    'a typographic dash or a bullet: use - before an item, and --- between resources',
  ],
  [/^[ \t-]*\w+：/m, 'a full-width colon (U+FF1A): use a plain colon and a space'],
];

const JSON_MISTAKES: readonly Mistake[] = [
  [/,\s*[}\]]/, 'a comma before a closing bracket: remove it'],
  [/:[ \t]*-?(?:NaN|Infinity)\b/, 'NaN or Infinity: use a finite number'],
  [/[“”]/, 'typographic quotes: use straight quotes (")'],
];

/** Returns the likely line and cause of a syntax error, or undefined if no common mistake is found. */
export function findMistake(
  text: string,
  mistakes: readonly Mistake[] = PASTED,
): { readonly line: number; readonly description: string } | undefined {
  for (const [pattern, description] of mistakes) {
    const at = text.search(pattern);
    if (at !== -1) return { line: lineAt(text, at), description };
  }
  return undefined;
}

/** Returns a hint to append to a `JSON.parse` error message, or ''. It never quotes the input. */
export function jsonHint(text: string, error: unknown): string {
  if (text.trim() === '') return '; it is empty';
  const odd = oddCharacterHint(text);
  if (odd !== '') return odd;
  const slip = findMistake(text, [...PASTED, ...JSON_MISTAKES]);
  if (slip !== undefined) return `; line ${slip.line} has ${slip.description}`;
  const line = /\(line (\d+) column \d+\)$/.exec(String(error))?.[1];
  return line === undefined ? '' : `; the error is on line ${line}`;
}
