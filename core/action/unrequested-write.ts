// Tells whether a tool call writes something that a tool result suggested, and that the user did not ask for. That is
// what an injected instruction looks like, whatever the tool is called.

import { type Call, UNREADABLE_ARGS } from '../call/call.ts';
import { namesOfTool, writtenToolOf } from '../call/tool-name.ts';
import { isMap } from '../common/plain-value.ts';
import type { Work } from '../common/work.ts';
import { agentToolKindOf } from './agent-tool-kinds.ts';
import type { Arguments } from './argument-values.ts';
import { runsCommands } from './call-commands.ts';
import { mayWrite, wordsOfName } from './name-actions.ts';
import { verbsOf, wordsIn } from './tool-words.ts';

/** A conversation that can be searched for phrases. Letter case and punctuation are ignored. */
export type SearchableConversation = {
  /** The names of the tools that the request offers. */
  readonly offeredTools: readonly string[];
  /** The names of the tools that the model has called. */
  readonly calledTools: readonly string[];
  /** Returns those of the phrases that the user wrote. */
  typedAmong(phrases: readonly string[]): Work<ReadonlySet<string>>;
  /** Whether one of the phrases is in the prose of a result. Undefined if there is too much to search. */
  hasProseWith(phrases: readonly string[]): Work<boolean | undefined>;
};

/** Bounds the values that are read of one call. */
const MAX_VALUES = 256;
/** Bounds the other tools whose names are compared with that of a call. */
const MAX_TOOLS = 512;
/** A value of fewer than four characters occurs in any text by chance. */
const LONG_ENOUGH = /[\p{L}\p{N}].{2,}[\p{L}\p{N}]/su;
/** Only the start of a longer value is read. */
const MAX_VALUE_LENGTH = 1_024;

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
  if (call.isFromModel !== true || runsCommands(call)) return false;
  return agentToolKindOf(call) === undefined && mayWrite(writtenToolOf(call));
}

/** The value of `call.isUnrequestedWrite`, or undefined if the arguments or the conversation cannot be read. */
export function isUnrequestedWrite(call: Call): boolean | undefined {
  if (!mayBeUnrequested(call)) return false;
  return call.isRequested === undefined ? undefined : !call.isRequested;
}

/**
 * Whether the user names the tool, or else no argument was copied from the prose of a result. Undefined if there is too
 * much to compare.
 */
export function* isRequested(
  { tool, args }: Call,
  conversation: SearchableConversation,
): Work<boolean | undefined> {
  if (yield* namesTool(tool, conversation)) return true;
  const values = args === undefined || args === UNREADABLE_ARGS ? undefined : valuesOf(args);
  if (values === undefined) return undefined;
  const typed = yield* conversation.typedAmong(values);
  const foreign = values.filter((value) => !typed.has(value));
  const isCopied = foreign.length > 0 && (yield* conversation.hasProseWith(foreign));
  return isCopied === undefined ? undefined : !isCopied;
}

/**
 * A word that the tool shares with one that reads does not ask for the write: "summarize the issues in Jira" asks for
 * `jira_get_issues`, and not for `jira_assign_issue`.
 */
function* namesTool(tool: string, conversation: SearchableConversation): Work<boolean> {
  const own = ownWordsOf(tool);
  const typed = yield* conversation.typedAmong(own.flatMap(formsOf));
  if (typed.size === 0) return false;
  const isUsed = (word: string): boolean => formsOf(word).some((form) => typed.has(form));
  const called = wordsOfReaders(conversation.calledTools);
  const words = withoutService(own, [...called, ...wordsOfReaders(conversation.offeredTools)]);
  const specific = words.filter((word) => !GENERAL_WORDS.has(word));
  if (specific.length === 0) return words.some(isUsed);
  const shared = new Set(called.flat().map(stemOf));
  const used = specific.filter(isUsed);
  if (used.some((word) => !shared.has(stemOf(word)))) return true;
  if (used.length === 0 || !words.some((word) => GENERAL_VERBS.includes(word))) return false;
  return (yield* conversation.typedAmong(CHANGE_VERBS.flatMap(formsOf))).size > 0;
}

function ownWordsOf(tool: string): string[] {
  return wordsOfName(namesOfTool(tool)[0] ?? tool);
}

function wordsOfReaders(tools: readonly string[]): string[][] {
  return [...new Set(tools)]
    .slice(0, MAX_TOOLS)
    .map(ownWordsOf)
    .filter((words) => verbsOf(words).length === 0);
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

function formsOf(word: string): string[] {
  const stem = stemOf(word);
  const doubled = stem.at(-1);
  return ['', 'e', 's', 'es', 'ed', 'ing', `${doubled}ed`, `${doubled}ing`, 'ation', 'ations'].map(
    (ending) => stem + ending,
  );
}

/** Returns the strings and numbers that are worth a search, or undefined if there are too many. */
function valuesOf(args: Arguments): string[] | undefined {
  const queue: unknown[] = [args];
  for (const value of queue) {
    const children = Array.isArray(value) || isMap(value) ? Object.values(value) : [];
    if (queue.length + children.length > MAX_VALUES) return undefined;
    queue.push(...children);
  }
  return queue
    .filter((value) => typeof value === 'string' || typeof value === 'number')
    .map((value) => String(value).slice(0, MAX_VALUE_LENGTH))
    .filter((value) => LONG_ENOUGH.test(value));
}
