// Measures text in terminal columns. A CJK character or an emoji takes two, and a combining mark none.

import { attempt } from '../../core/common/attempt.ts';
import { stringWidth } from './unicode-width.ts';

/** Returns the number of columns that a line without control characters takes. */
export function textWidth(text: string): number {
  // Every run prints lines, so ASCII must not load the library. design/architecture.md has its cost.
  if (!/\P{ASCII}/u.test(text)) return text.length;
  // A run whose installation was replaced can load no more code, but must still print its messages.
  return attempt(() => stringWidth(text)) ?? text.length;
}

/** Returns the spaces that extend the text to `columns`. */
export function paddingOf(text: string, columns: number): string {
  return ' '.repeat(Math.max(0, columns - textWidth(text)));
}

/** Splits text into pieces of at most `columns`. A character that is wider than that gets its own piece. */
export function splitByWidth(text: string, columns: number): string[] {
  if (textWidth(text) <= columns) return [text];
  const pieces: string[] = [];
  let piece = '';
  for (const character of text) {
    if (piece !== '' && textWidth(piece + character) > columns) {
      pieces.push(piece);
      piece = '';
    }
    piece += character;
  }
  return [...pieces, piece];
}
