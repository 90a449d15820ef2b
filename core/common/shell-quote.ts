// Quoting for POSIX shells.

/** Puts a string in single quotes, so that a shell reads it as one literal word. */
export function quoteForShell(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}
