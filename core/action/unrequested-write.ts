// Tells whether a tool call writes something that a tool result suggested, and that the user did not ask for. That is
// what an injected instruction looks like, whatever the tool is called.

import { type Call, UNREADABLE_ARGS } from '../call/call.ts';
import { isMap } from '../common/plain-value.ts';
import { agentToolKindOf } from './agent-tool-kinds.ts';
import type { Arguments } from './argument-values.ts';
import { isShellTool } from './call-commands.ts';
import { mayWrite, wordsOfName } from './name-actions.ts';
import { wordsIn } from './tool-words.ts';

/** The texts of a conversation, newest first. */
export type ConversationTexts = {
  /** What the user wrote. */
  readonly requests: Iterable<string>;
  /** Tool results, and anything else that neither the system nor the model wrote. */
  readonly results: Iterable<string>;
};

/** Bounds the text that is read of each kind, in characters. */
const MAX_TEXT_LENGTH = 2 ** 21;
/** Bounds the values that are read of one call. */
const MAX_VALUES = 256;
/** A shorter value occurs in any text by chance. */
const MIN_VALUE_LENGTH = 4;
/** Only the start of a longer value is compared. */
const MAX_VALUE_LENGTH = 48;

/** These words of a tool's name do not say which tool the user means. */
const GENERAL_WORDS = new Set(
  wordsIn(
    'a add an and by change create edit for from in make modify my new of on or set the to tool update with',
  ),
);

/** Whether the call is one that `call.isUnrequestedWrite` examines. Shells and file edits have their own rules. */
export function mayBeUnrequested(call: Call): boolean {
  const runsCommands = call.actionParameters?.some(({ kind }) => kind === 'command' || kind === 'commands');
  if (call.isFromModel !== true || runsCommands === true || isShellTool(call.toolNames)) return false;
  return agentToolKindOf(call) === undefined && mayWrite(call.tool);
}

/** The value of `call.isUnrequestedWrite`, or undefined if the arguments or the conversation cannot be read. */
export function isUnrequestedWrite(call: Call): boolean | undefined {
  if (!mayBeUnrequested(call)) return false;
  return call.isRequested === undefined ? undefined : !call.isRequested;
}

/** Compares calls with one conversation. Each kind of text is read once, when it is first needed. */
export class RequestCheck {
  readonly #texts: ConversationTexts;
  #requests: SearchableText | undefined;
  #results: SearchableText | undefined;

  constructor(texts: ConversationTexts) {
    this.#texts = texts;
  }

  /**
   * Whether the user names the tool, or else no argument was copied from a result. Undefined if there is too much to
   * compare.
   */
  isRequested({ tool, args }: Call): boolean | undefined {
    this.#requests ??= toSearchable(this.#texts.requests);
    const requests = this.#requests.text;
    if (namesTool(requests, tool)) return true;
    const values = args === undefined || args === UNREADABLE_ARGS ? undefined : valuesOf(args);
    const foreign = values?.filter((value) => !requests.includes(value));
    if (foreign === undefined) return undefined;
    if (foreign.length === 0) return true;
    this.#results ??= toSearchable(this.#texts.results);
    const { text, isComplete } = this.#results;
    if (foreign.some((value) => text.includes(value))) return false;
    return isComplete ? true : undefined;
  }
}

/** `text` has only words in lower case, each between single spaces. */
type SearchableText = { readonly text: string; readonly isComplete: boolean };

function toSearchable(texts: Iterable<string>): SearchableText {
  const parts: string[] = [];
  let left = MAX_TEXT_LENGTH;
  for (const text of texts) {
    parts.push(text.slice(0, left));
    left -= text.length + 1;
    if (left < 0) break;
  }
  return { text: ` ${toWords(parts.join(' '))} `, isComplete: left >= 0 };
}

/** Drops punctuation and escapes, because a result is often JSON or YAML, which spell a value in their own way. */
function toWords(text: string): string {
  return text
    .replaceAll(/\\[nrt]/g, ' ')
    .replaceAll(/[^\p{L}\p{N}]+/gu, ' ')
    .trim()
    .toLowerCase();
}

function namesTool(requests: string, tool: string): boolean {
  const words = wordsOfName(tool);
  const specific = words.filter((word) => !GENERAL_WORDS.has(word));
  return (specific.length > 0 ? specific : words).some((word) => {
    const stem = word.length > 3 ? word.replace(/(?:e?s|e|ation)$/, '') : word;
    return new RegExp(` ${stem}(?:e|e?s|${stem.at(-1)}?(?:ed|ing)|ations?)? `).test(requests);
  });
}

/** Returns the strings and numbers in the form in which they are searched, or undefined if there are too many. */
function valuesOf(args: Arguments): string[] | undefined {
  const queue: unknown[] = [args];
  for (const value of queue) {
    const children = Array.isArray(value) || isMap(value) ? Object.values(value) : [];
    if (queue.length + children.length > MAX_VALUES) return undefined;
    queue.push(...children);
  }
  return queue
    .filter((value) => typeof value === 'string' || typeof value === 'number')
    .map((value) => toWords(String(value).slice(0, 4 * MAX_VALUE_LENGTH)))
    .filter((words) => words.length >= MIN_VALUE_LENGTH)
    .map((words) => ` ${words} `.slice(0, MAX_VALUE_LENGTH));
}
