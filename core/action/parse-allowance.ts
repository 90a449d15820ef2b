// Keeps the analysis of shell commands linear in their length. A substitution in a shell's here-document is parsed both
// where it stands and as that shell's input, so nesting them would multiply the work.

import { readShellLine, type ShellCommand } from './shell-line.ts';

/** Analyzing a command costs about as much as parsing this many characters, however short it is. */
const COMMAND_COST = 16;

/** The work that is left for some commands and all that they start, in characters. */
export class ParseAllowance {
  #left = 0;
  #isExceeded = false;

  /** Whether a line was skipped because too little work was left. */
  get isExceeded(): boolean {
    return this.#isExceeded;
  }

  /** Adds enough to parse the text this many times, and to analyze a command for every second character. */
  grant(text: string, times: number): void {
    this.#left += (text.length + 1) * (times + COMMAND_COST / 2);
  }

  /** Like `readShellLine`, but also returns undefined once the allowance is exceeded. */
  read(line: string): ShellCommand[] | undefined {
    if (this.#isExceeded) return undefined;
    const commands = readShellLine(line);
    this.#left -= line.length + COMMAND_COST * (commands?.length ?? 0);
    this.#isExceeded = this.#left < 0;
    return this.#isExceeded ? undefined : commands;
  }
}
