// Finds the literal text that reaches a program which interprets it, as `rm a` does in `echo 'rm a' | (sh)`.

import { type FlowNode, isKeyword } from './shell-flow.ts';
import { commandWordsOf, from, programOf } from './started-commands.ts';
import { wordsIn } from './tool-words.ts';

/** How a program interprets its input. */
export type InputLanguage = 'shell' | 'sql' | 'patch';

/** Programs whose output may contain their input. The empty name is a junction's. */
const FILTERS = new Set(['', ...wordsIn('awk cat cut envsubst grep head sed sort tac tail tee tr uniq')]);
const PRINTERS = ['echo', 'printf'];

/** The texts of one command line. Like a real pipe, it yields a text only once, so the work is linear. */
export class ShellInput {
  readonly #read = new Map<InputLanguage, Set<FlowNode>>();

  /** Returns the texts that may reach the junction, except those that were already read in this language. */
  read(junction: FlowNode, language: InputLanguage): string[] {
    const seen = this.#read.getOrInsertComputed(language, () => new Set());
    const texts: string[] = [];
    const queue = [junction];
    for (const node of queue) {
      if (seen.has(node)) continue;
      seen.add(node);
      const [path = '', ...args] = commandWordsOf(node.words);
      const program = programOf(path);
      if (PRINTERS.includes(program)) texts.push(printedBy(args));
      else if (!FILTERS.has(program) && !isKeyword(program)) continue;
      for (const text of node.inputs) texts.push(text);
      for (const feeder of node.feeders) queue.push(feeder);
    }
    return texts;
  }
}

function printedBy(args: readonly string[]): string {
  return from(args, (arg) => !/^(?:-[neE]+|%s(?:\\n)?)$/.test(arg))
    .join(' ')
    .replaceAll('\\n', '\n');
}
