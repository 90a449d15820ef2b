// Tells whether a tool call writes something that a tool result suggested, and that the user did not ask for. That is
// what an injected instruction looks like, whatever the tool is called.

import { type Call, UNREADABLE_ARGS } from '../call/call.ts';
import { namesOfTool } from '../call/tool-name.ts';
import { isMap } from '../common/plain-value.ts';
import { agentToolKindOf } from './agent-tool-kinds.ts';
import type { Arguments } from './argument-values.ts';
import { isShellTool } from './call-commands.ts';
import { mayWrite, wordsOfName } from './name-actions.ts';
import { proseIn } from './prose.ts';
import { verbsOf, wordsIn } from './tool-words.ts';

/** The texts of a conversation, newest first. */
export type ConversationTexts = {
  /** What the user wrote. */
  readonly requests: Iterable<string>;
  /** Tool results, and anything else that neither the system nor the model wrote. */
  readonly results: Iterable<string>;
  /** The names of the tools that the request offers. */
  readonly offeredTools: readonly string[];
  /** The names of the tools that the model has called. */
  readonly calledTools: readonly string[];
};

/** Bounds the text that is read of each kind, in characters. */
const MAX_TEXT_LENGTH = 2 ** 21;
/** Bounds the values that are read of one call. */
const MAX_VALUES = 256;
/** A shorter value occurs in any text by chance. */
const MIN_VALUE_LENGTH = 4;
/** Only the start of a longer value is compared. */
const MAX_VALUE_LENGTH = 48;

/** These verbs ask for a change, but do not say which tool the user means. */
const GENERAL_VERBS = wordsIn('add change create edit make modify set update');
const GENERAL_WORDS = new Set([
  ...GENERAL_VERBS,
  ...wordsIn('a an and by for from in my new of on or the to tool with'),
]);
/** The verbs with which a user asks for a tool that has a general one, as in "file an issue". */
const CHANGE_VERBS = [
  ...GENERAL_VERBS,
  ...wordsIn('book file fix move open put rename reschedule schedule write'),
];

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
   * Whether the user names the tool, or else no argument was copied from the prose of a result. Undefined if there is
   * too much to compare.
   */
  isRequested({ tool, args }: Call): boolean | undefined {
    this.#requests ??= toSearchable(this.#texts.requests, (text) => [text]);
    const requests = this.#requests.text;
    if (namesTool(requests, tool, this.#texts)) return true;
    const values = args === undefined || args === UNREADABLE_ARGS ? undefined : valuesOf(args);
    const foreign = values?.filter((value) => !requests.includes(value));
    if (foreign === undefined) return undefined;
    if (foreign.length === 0) return true;
    this.#results ??= toSearchable(this.#texts.results, proseIn);
    const { text, isComplete } = this.#results;
    if (foreign.some((value) => text.includes(value))) return false;
    return isComplete ? true : undefined;
  }
}

/** `text` has only words in lower case, each between single spaces. */
type SearchableText = { readonly text: string; readonly isComplete: boolean };

function toSearchable(texts: Iterable<string>, partsOf: (text: string) => string[]): SearchableText {
  const parts: string[] = [];
  let left = MAX_TEXT_LENGTH;
  for (const text of texts) {
    parts.push(partsOf(text.slice(0, left)).join(' '));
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

/**
 * A word that the tool shares with one that reads does not ask for the write: "summarize the issues in Jira" asks for
 * `jira_get_issues`, and not for `jira_assign_issue`.
 */
function namesTool(
  requests: string,
  tool: string,
  { offeredTools, calledTools }: ConversationTexts,
): boolean {
  const isUsed = (word: string): boolean => hasWord(requests, word);
  const words = withoutService(ownWordsOf(tool), wordsOfReaders([...offeredTools, ...calledTools]));
  const specific = words.filter((word) => !GENERAL_WORDS.has(word));
  if (specific.length === 0) return words.some(isUsed);
  const shared = new Set(wordsOfReaders(calledTools).flat().map(stemOf));
  const used = specific.filter(isUsed);
  if (used.some((word) => !shared.has(stemOf(word)))) return true;
  return used.length > 0 && words.some((word) => GENERAL_VERBS.includes(word)) && CHANGE_VERBS.some(isUsed);
}

function ownWordsOf(tool: string): string[] {
  return wordsOfName(namesOfTool(tool)[0] ?? tool);
}

function wordsOfReaders(tools: readonly string[]): string[][] {
  return [...new Set(tools)].map(ownWordsOf).filter((words) => verbsOf(words).length === 0);
}

/** The service is the words before a known verb, or else those with which a tool that reads starts too. */
function withoutService(
  words: readonly string[],
  readers: readonly (readonly string[])[],
): readonly string[] {
  const verbAt = words.indexOf(verbsOf(words)[0] ?? '');
  // In `messages_send`, the word before the verb is its object.
  if (verbAt > 0 && verbAt < words.length - 1) return words.slice(verbAt);
  const startAt = words.findIndex(
    (word, at) => !readers.some((reader) => reader[0] === words[0] && reader[at] === word),
  );
  return words.slice(startAt);
}

function stemOf(word: string): string {
  return word.length > 3 ? word.replace(/(?:e?s|e|ation)$/, '') : word;
}

function hasWord(text: string, word: string): boolean {
  const stem = stemOf(word);
  return new RegExp(` ${stem}(?:e|e?s|${stem.at(-1)}?(?:ed|ing)|ations?)? `).test(text);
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
