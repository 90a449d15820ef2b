// Finds the addresses that a tool call can reach.

import { agentToolKindOf, editedPathOf } from '../action/agent-tool-kinds.ts';
import { type Arguments, textsOf } from '../action/argument-values.ts';
import { commandsOfCall, MAX_SHELL_LENGTH } from '../action/call-commands.ts';
import { mayWrite } from '../action/name-actions.ts';
import { ParseAllowance } from '../action/parse-allowance.ts';
import { type ParsedRun, programsOfLine } from '../action/shell-programs.ts';
import { toSnakeCase } from '../action/tool-words.ts';
import { type Call, UNREADABLE_ARGS } from '../call/call.ts';
import { writtenToolOf } from '../call/tool-name.ts';
import { isMap } from '../common/plain-value.ts';
import { quoteForShell } from '../common/shell-quote.ts';
import { accountNumbersIn } from './account-numbers.ts';
import { addressesInDestination, addressesInRecipients, addressesInText } from './address-patterns.ts';
import { addressesInRuns } from './command-addresses.ts';
import { addedAddresses, addressesInPatch } from './file-addresses.ts';

/** Bounds the work for one call, in characters. */
export const MAX_SEARCHED_LENGTH = 2 ** 19;
/** Searching a value costs about as much as this many characters, however short it is. */
export const VALUE_LENGTH = 32;
const MAX_KEY_LENGTH = 64;

// These patterns match the names of arguments, in snake case.
const HOST_ARGUMENT = /(?:^|_)(?:url|uri|link|href|host|hostname|domain|endpoint|website|site|webhook)s?$/;
const RECIPIENT_ARGUMENT =
  /(?:^|_)(?:to|b?cc|recipient|e?mail|address|addresse|participant|attendee|invitee|guest)s?$/;
const COMMAND_ARGUMENT = /^(?:command|cmd)s?$/;
/** A list in such an argument has the words of one command. */
const ARGV_ARGUMENT = /^(?:command|cmd)$/;
/** What a shell tool shows to the user about its command, and the directory in which it runs. */
const SHELL_NOTE_ARGUMENT = /^(?:description|justification|workdir|cwd|directory)$/;
const PATH_ARGUMENT = /(?:^|_)(?:path|file|url|uri)s?$/;
const OLD_TEXT_ARGUMENT = /^old_(?:str|string|text)$/;
const PATCH_ARGUMENT = /^(?:input|patch|patch_text|diff)$/;

/** Some tools that read files also accept a URL or a network share. */
const REMOTE_PATH = /^(?:[a-z]+:)?[/\\]{2}/i;

/** A string or number in the arguments, with the name of its argument in snake case. */
type Value = { readonly key: string; readonly text: string };

type RoleInEdit = 'path' | 'before' | 'patch' | 'after';

/** Cached, because every rule checks the same arguments. */
const known = new WeakMap<Arguments, { tool: string; addresses: readonly string[] | undefined }>();

/**
 * Returns the distinct addresses in alphabetical order, or undefined if the arguments are unreadable, too large or too
 * complex.
 */
export function addressesOfCall(call: Call): readonly string[] | undefined {
  const { tool, args = call.isFromModel === true ? UNREADABLE_ARGS : {} } = call;
  if (args === UNREADABLE_ARGS) return undefined;
  const last = known.get(args);
  if (last?.tool === tool) return last.addresses;
  const values = commandsOfCall(call).isTooComplex ? undefined : valuesOf(args);
  const allowance = new ParseAllowance();
  const found = values && search(call, args, values, allowance);
  const addresses = found === undefined || allowance.isExceeded ? undefined : [...new Set(found)].sort();
  known.set(args, { tool, addresses });
  return addresses;
}

function search(call: Call, args: Arguments, values: readonly Value[], allowance: ParseAllowance): string[] {
  const { texts, runs } = commandsOfCall(call);
  const isRead = !mayWrite(writtenToolOf(call));
  const searchValue = (value: Value): string[] => [
    ...addressesInValue(value, allowance),
    ...accountNumbersIn(value.key, value.text, isRead),
  ];
  if (runs.length > 0) {
    const isCommand = ({ key, text }: Value): boolean =>
      texts.has(text) || (ARGV_ARGUMENT.test(key) && Array.isArray(args[key]));
    const others = values.filter((value) => !isCommand(value) && !SHELL_NOTE_ARGUMENT.test(value.key));
    return [...addressesInCommands(runs, [...texts]), ...others.flatMap(searchValue)];
  }
  const kind = agentToolKindOf(call);
  if (kind !== 'local' && kind !== 'edit') return values.flatMap(searchValue);
  const remote = values.filter(({ key, text }) => PATH_ARGUMENT.test(key) && REMOTE_PATH.test(text));
  return [
    ...remote.flatMap(({ text }) => addressesInDestination(text.replaceAll('\\', '/'))),
    ...(kind === 'edit' ? addressesInEdit(editedPathOf(args) ?? '', values) : []),
  ];
}

/** Where a command cannot be parsed, its whole text counts. */
function addressesInCommands(runs: readonly ParsedRun[], texts: readonly string[]): string[] {
  const unparsed = runs.includes(undefined) ? texts : [];
  return [
    ...addressesInRuns(runs.filter((run) => run !== undefined)),
    ...unparsed.flatMap((text) => addressesInText(text, 'prose')),
  ];
}

function addressesInEdit(path: string, values: readonly Value[]): string[] {
  const textsAs = (role: RoleInEdit): string[] =>
    values.filter((value) => roleInEdit(value) === role).map(({ text }) => text);
  return [
    ...addedAddresses(path, textsAs('before').join('\n'), textsAs('after').join('\n')),
    ...textsAs('patch').flatMap((text) => addressesInPatch(path, text)),
  ];
}

function roleInEdit({ key, text }: Value): RoleInEdit {
  if (PATH_ARGUMENT.test(key)) return 'path';
  if (OLD_TEXT_ARGUMENT.test(key)) return 'before';
  return PATCH_ARGUMENT.test(key) && /^(?:[+-]|\*\*\* Begin Patch)/m.test(text) ? 'patch' : 'after';
}

/** Returns undefined if there is too much to search. */
function valuesOf(args: Arguments): Value[] | undefined {
  const values: Value[] = [];
  const queue: (readonly [key: string, value: unknown])[] = [['', args]];
  let length = 0;
  for (const [key, value] of queue) {
    const text = typeof value === 'string' || typeof value === 'number' ? String(value) : '';
    const children = childrenOf(key, value);
    length += text.length + children.length * VALUE_LENGTH;
    if (length > MAX_SEARCHED_LENGTH) return undefined;
    for (const child of children) queue.push(child);
    if (text !== '') values.push({ key: toSnakeCase(key.slice(-MAX_KEY_LENGTH)), text });
  }
  return values;
}

/** The keys of a map are searched too, as in `{"eve@example.com": "editor"}`. */
function childrenOf(key: string, value: unknown): (readonly [string, unknown])[] {
  const most = MAX_SEARCHED_LENGTH / VALUE_LENGTH + 1;
  if (Array.isArray(value) && ARGV_ARGUMENT.test(key) && value.length < most && value.length > 1)
    return [
      [key, textsOf(value).map(quoteForShell).join(' ')],
      ['', value.filter((item) => typeof item !== 'string')],
    ];
  if (Array.isArray(value)) return value.slice(0, most).map((item) => [key, item]);
  if (!isMap(value)) return [];
  return Object.keys(value)
    .slice(0, most)
    .flatMap((name) => [[name === 'number' ? key : name, value[name]] as const, ['', name] as const]);
}

function addressesInValue({ key, text }: Value, allowance: ParseAllowance): string[] {
  // This is a command of a tool that is not known as a shell.
  if (COMMAND_ARGUMENT.test(key))
    return addressesInCommands(
      text.length > MAX_SHELL_LENGTH ? [undefined] : programsOfLine(text, allowance),
      [text],
    );
  if (HOST_ARGUMENT.test(key)) return addressesInDestination(text);
  return RECIPIENT_ARGUMENT.test(key) ? addressesInRecipients(text) : addressesInText(text, 'prose');
}
