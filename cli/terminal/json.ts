// Renders the result of a command as JSON.

/** JSON.stringify leaves these as they are, and a terminal would obey them. */
const UNPRINTABLE = /[\x7f-\x9f\p{Cf}\p{Zl}\p{Zp}]/gu;

/** One indented document and a line break. Unprintable characters are escaped, so no value changes. */
export function toJsonText(value: object): string {
  const escaped = (text: string): string =>
    text.replace(/[\s\S]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
  return `${JSON.stringify(value, undefined, 2).replace(UNPRINTABLE, escaped)}\n`;
}
