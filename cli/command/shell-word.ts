// Shell-quotes values for the commands that messages suggest, so that the user can paste them.

import { quoteForShell } from '../../core/common/shell-quote.ts';

/** Quotes the text as a single POSIX shell argument. */
export function toShellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : quoteForShell(text);
}
