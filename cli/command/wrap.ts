// Breaks text into lines.

import { citesPage } from './page-links.ts';
import { splitByWidth, textWidth } from './text-width.ts';

/**
 * Wraps items, such as words, into lines of at most `columns`. The first line begins with `first`, the others with
 * `indent`. An item is never split, so one that is too long gets its own line. A documentation path also gets its own
 * line, because the terminal replaces it with a long URL.
 */
export function fillLines(items: readonly string[], columns: number, first = '', indent = first): string[] {
  const lines: string[] = [];
  let line = first + (items[0] ?? '');
  for (const item of items.slice(1)) {
    const longer = `${line} ${item}`;
    if (textWidth(longer) <= columns && !citesPage(longer)) line = longer;
    else {
      lines.push(line);
      line = indent + item;
    }
  }
  return [...lines, line].map((each) => each.trimEnd());
}

/** Breaks one line at spaces, and inside a word only if that word alone is too long. */
export function wrapLine(text: string, columns: number, indent = ''): string[] {
  const room = columns - indent.length;
  if (textWidth(text) <= room) return [indent + text];
  const pieces = (text.match(/\S+/g) ?? []).flatMap((word) => splitByWidth(word, room));
  return fillLines(pieces, columns, indent);
}

/**
 * Wraps each line of `messages` that is too long, and indents its continuation. A flag stays on one line with its value,
 * and `flyball explain` with its id, so that they can be copied.
 */
export function wrapMessages(messages: string, columns: number): string {
  return messages.replaceAll(/.+/g, (line) =>
    columns === Number.POSITIVE_INFINITY || (textWidth(line) <= columns && !citesPage(line))
      ? line
      : fillLines(line.match(/(?:--[a-z-]+|flyball explain) \S+|\S+/g) ?? [], columns, '', '  ').join('\n'),
  );
}
