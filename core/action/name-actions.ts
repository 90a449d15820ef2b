// Finds the actions that a tool performs according to its name, whatever its arguments are.

import { namesOfTool } from '../call/tool-name.ts';
import { BoundedMap } from '../common/bounded-map.ts';
import { ACTION_SETS, ACTIONS, type ToolAction, withBroaderActions } from './actions.ts';
import { compileNamePattern, toSnakeCase, verbsOf, withPlurals, wordsIn } from './tool-words.ts';

/** Only the end of a longer name is read. Providers allow 128 characters. */
const MAX_LENGTH = 256;
const MAX_CACHED = 2_048;

const PATTERNS = ACTIONS.flatMap((action) =>
  ACTION_SETS[action].names.map((pattern) => ({ ...pattern, action, matches: compileNamePattern(pattern) })),
);

const VOCABULARY = [
  ...new Set(PATTERNS.flatMap(({ verbs, nouns }) => [...wordsIn(verbs), ...withPlurals(nouns)])),
].join('|');

/** Matches two or three known words without separators. URL paths are lowercased, so `sendEmail` becomes `sendemail`. */
const JOINED_WORDS = new RegExp(`^(?!(?:${VOCABULARY})$)(${VOCABULARY})(${VOCABULARY})(${VOCABULARY})?$`);

/**
 * The endings that version 0.5 recognized. They match after any words, even a verb that reads, so that an upgrade never
 * allows a tool that a policy has denied.
 */
const ENDINGS = (
  [
    ['DeleteFiles', '(delete|remove)_(files?|dir|directory|folder)|file_delete|rm_dir'],
    [
      'SendMail',
      '(send|forward)_(emails?|mail)|send_gmail_message|gmail_send(_message|_draft)?|reply_to_email',
    ],
    [
      'MakePayments',
      '(create|make|send|process|capture)_payment|create_(charge|refund|payout|payment_intent)',
    ],
    ['MakePayments', '(send|transfer)_(money|funds)|charge_card|pay_(invoice|order)'],
    ['ForcePush', 'force_push'],
  ] as const
).map(([action, source]) => ({ action, ending: new RegExp(`(^|_)(${source.replaceAll('_', '_?')})$`) }));

/** A file that is written at a code host becomes a commit there. */
const COMMITS_FILE =
  /(?:^|_)(?:create_or_update|(?:git(?:hub|lab|ea)|bitbucket)_(?:create|update))_files?(?:_contents?)?$/;

/** It searches the web and opens pages. */
const CODEX_WEB_SEARCH = 'web__run';

const known = new BoundedMap<readonly ToolAction[]>(MAX_CACHED);

/** Returns the actions of the tool with this name. An MCP server's name can supply the noun: `mcp__gmail__send`. */
export function actionsOfName(written: string): readonly ToolAction[] {
  const name = written.slice(-MAX_LENGTH);
  const cached = known.get(name);
  if (cached !== undefined) return cached;
  const [own = name] = namesOfTool(name);
  const actions = classify(name, own, wordsOfName(name.slice(0, -own.length)));
  // A slice would keep the whole string in memory.
  if (written === name) known.set(name, actions);
  return actions;
}

/** Returns the actions of a tool that has several names. */
export function actionsOfNames(names: readonly string[]): readonly ToolAction[] {
  return [...new Set(names.flatMap(actionsOfName))];
}

/** Returns the actions of one operation of a tool, such as `send` of the tool `message`. */
export function actionsOfOperation(operation: string, tool: string): readonly ToolAction[] {
  const name = operation.slice(-MAX_LENGTH);
  return classify(name, name, wordsOfName(tool));
}

/** Whether a tool's name leaves open that it changes something. */
export function mayWrite(name: string): boolean {
  return name !== CODEX_WEB_SEARCH && verbsOf(wordsOfName(name)).length > 0;
}

/** Returns the words of a tool's name, in lower case. */
export function wordsOfName(name: string): string[] {
  const words = toSnakeCase(name.slice(-MAX_LENGTH)).match(/[a-z\d]+/g) ?? [];
  return words.flatMap((word) => JOINED_WORDS.exec(word)?.slice(1).filter(Boolean) ?? word);
}

/** `own` is the `whole` name without its server. `context` is the name of the server, or of the operation's tool. */
function classify(whole: string, own: string, context: readonly string[]): readonly ToolAction[] {
  const words = wordsOfName(own);
  const verbs = verbsOf(words);
  const matching = PATTERNS.filter(({ action, matches }) =>
    // A server for files also deletes other things, such as tags.
    matches({ words, verbs, context: action === 'DeleteFiles' ? [] : context }),
  );
  const snakeCase = toSnakeCase(whole);
  const ended = ENDINGS.filter(({ ending }) => ending.test(snakeCase));
  const actions = new Set([...matching, ...ended].map(({ action }) => action));
  if (COMMITS_FILE.test(snakeCase)) actions.add('Push');
  if (actions.has('DeleteFiles')) actions.delete('DeleteData');
  return withBroaderActions([...actions]);
}
