// Finds the parts of a long tool call that made a rule ask, so that a shortened request still shows them.

import type { ToolAction } from '../action/actions.ts';
import { actionsOfCall, unconditionalActionsOf } from '../action/call-actions.ts';
import { commandsOfCall } from '../action/call-commands.ts';
import { actionsOfRuns } from '../action/shell-actions.ts';
import type { ParsedRun } from '../action/shell-programs.ts';
import type { Call } from '../call/call.ts';

/** Each statement is checked as a call of its own, so their number is bounded. */
const MAX_STATEMENTS = 2_000;

/** How much text is shown before and after a string that a condition searches for. */
const BEFORE = 30;
const AFTER = 70;

/** A longer command may be shortened, so its actions are named before it. */
const LONG_COMMAND = 80;

/** A shorter string, such as a space, is found everywhere and explains nothing. */
const SHORTEST_TEXT = 3;

/** A use of `args` in a condition, with its fields. It is in `has` or `size` if the first group matches. */
const ARGUMENT = /(\b(?:has|size)\(\s*call\.)?\bargs((?:\.\w+\b(?!\s*\())*)(\s*\))?/g;

/** The paths of the arguments whose content a condition reads. The empty path stands for all arguments. */
export function pathsReadBy(when: string): string[][] {
  return [...when.matchAll(ARGUMENT)].flatMap(([, opening, path = '', closing]) =>
    opening !== undefined && closing !== undefined ? [] : [path.split('.').slice(1)],
  );
}

/** Returns the commands of a call that perform one of `actions`, or if it has no commands, such statements. */
export function partsWithActions(call: Call, actions: readonly ToolAction[]): string[] {
  const wanted = actions.filter((action) => !unconditionalActionsOf(call).includes(action));
  if (wanted.length === 0) return [];
  const isWanted = (found: readonly ToolAction[]): boolean => found.some((action) => wanted.includes(action));
  const { runs } = commandsOfCall(call);
  if (runs.length > 0) {
    const commands = runs.flatMap((run) => {
      const found = run === undefined ? [] : [...new Set(actionsOfRuns([run]))].sort();
      return run !== undefined && isWanted(found) ? [{ kind: found.join(', '), text: toText(run) }] : [];
    });
    // One command of each kind comes first, so that many ordinary pushes cannot displace a forced one.
    const firsts = new Set(
      Array.from(Map.groupBy(commands, ({ kind }) => kind).values(), ([first]) => first),
    );
    return commands
      .toSorted((a, b) => Number(firsts.has(b)) - Number(firsts.has(a)))
      .map(({ kind, text }) => (text.length > LONG_COMMAND ? `${kind}: ${text}` : text));
  }
  return textArgumentsOf(call).flatMap(([name, text]) =>
    text
      .split(/[;\n]/, MAX_STATEMENTS)
      .filter((statement) => isWanted(actionsOfCall({ ...call, args: { [name]: statement } })))
      .map((statement) => statement.trim()),
  );
}

/** Returns the surroundings of the last occurrence of each of `texts` in each string argument. */
export function partsWithTexts(call: Call, texts: readonly string[]): string[] {
  return textArgumentsOf(call).flatMap(([, value]) =>
    texts.flatMap((text) => {
      const at = text.length < SHORTEST_TEXT ? -1 : value.lastIndexOf(text);
      return at < 0 ? [] : value.slice(Math.max(0, at - BEFORE), at + text.length + AFTER);
    }),
  );
}

function textArgumentsOf({ args = {} }: Call): (readonly [name: string, text: string])[] {
  return Object.entries(args).flatMap(([name, value]) =>
    typeof value === 'string' ? [[name, value] as const] : [],
  );
}

function toText({ program, args, outputs, stdin }: NonNullable<ParsedRun>): string {
  return [[program, ...args].map(toWord), outputs.map((file) => `>${toWord(file)}`), stdin].flat().join(' ');
}

function toWord(word: string): string {
  return /^\S+$/.test(word) ? word : JSON.stringify(word);
}
