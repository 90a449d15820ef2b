// Shell-quotes values for the commands that messages suggest, so that the user can paste them.

/** Quotes the text as a single POSIX shell argument. */
export function toShellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}
