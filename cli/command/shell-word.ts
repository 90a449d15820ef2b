// Quotes a value for a command line that a message tells the user to copy.

/** Quotes the text as a single POSIX shell argument. */
export function toShellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}
