// Renders the result of a command as JSON.

/** Characters that JSON.stringify does not escape but a terminal would interpret. */
const UNPRINTABLE = /[\x7f-\x9f\p{Cf}\p{Zl}\p{Zp}]/gu;

/** Returns indented JSON with a trailing newline. Unprintable characters are escaped, so values are preserved. */
export function toJsonText(value: object): string {
  const escaped = (text: string): string =>
    text.replace(/[\s\S]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
  return `${JSON.stringify(value, undefined, 2).replace(UNPRINTABLE, escaped)}\n`;
}
