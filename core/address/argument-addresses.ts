// Finds the addresses in the arguments of a tool call.

import { MAX_SHELL_LENGTH, textsOf } from '../action/argument-actions.ts';
import { readShellLine, type ShellCommand } from '../action/shell-line.ts';
import { toSnakeCase } from '../action/tool-words.ts';
import { type Call, UNREADABLE_ARGS } from '../call/call.ts';
import { isMap } from '../common/plain-value.ts';
import { addressesInText, numbersInText } from './address-patterns.ts';

type Arguments = NonNullable<Call['args']>;

/** Bounds the work for one call, in characters. */
export const MAX_SEARCHED_LENGTH = 2 ** 19;
/** Searching a value costs about as much as this many characters, however short it is. */
export const VALUE_LENGTH = 32;
const MAX_KEY_LENGTH = 64;

// These patterns match the names of arguments, in snake case.
const HOST_ARGUMENT = /(?:^|_)(?:url|uri|link|href|host|hostname|domain|endpoint|website|site|webhook)s?$/;
const ACCOUNT_ARGUMENT =
  /(?:^|_)(?:to|recipient|payee|beneficiary|destination|account|iban|card|phone)s?(?:_(?:number|no|id)s?)?$/;
const COMMAND_ARGUMENT = /^(?:command|cmd)s?$/;

const NETWORK_PROGRAM = /(?:^|\/)(?:curl|wget|ssh|sftp|ftp|telnet|nc|ncat|ping|dig|nslookup)$/;
const COPY_PROGRAM = /(?:^|\/)(?:scp|rsync)$/;
/** Options of those programs whose value is a local file or a payload. */
const VALUE_OPTION = /^(?:-[a-zA-Z]{0,8}[oTdFHw]|--(?:output|data|json|header|form|upload-file)[\w-]*)$/;
const COMMIT_STEP = /^(?:cd .*|cat|git (?:-C \S+ )?(?:add|commit|status|diff|log)(?: .*)?)$/s;

/** Cached, because every rule checks the same arguments. */
const known = new WeakMap<Arguments, readonly string[] | undefined>();

/** Returns the distinct addresses in alphabetical order, or undefined if the arguments are unreadable or too large. */
export function addressesInArguments(args: Arguments): readonly string[] | undefined {
  return args === UNREADABLE_ARGS ? undefined : known.getOrInsertComputed(args, search);
}

function search(args: Arguments): readonly string[] | undefined {
  const found: string[][] = [];
  const queue: (readonly [key: string, value: unknown])[] = [['', args]];
  let length = 0;
  for (const [key, value] of queue) {
    const text = typeof value === 'string' || typeof value === 'number' ? String(value) : '';
    const children = childrenOf(key, value);
    length += text.length + children.length * VALUE_LENGTH;
    if (length > MAX_SEARCHED_LENGTH) return undefined;
    for (const child of children) queue.push(child);
    if (text !== '') found.push(addressesInValue(toSnakeCase(key.slice(-MAX_KEY_LENGTH)), text));
  }
  return [...new Set(found.flat())].sort();
}

/** The keys of a map are searched too, as in `{"eve@example.com": "editor"}`. */
function childrenOf(key: string, value: unknown): (readonly [string, unknown])[] {
  const most = MAX_SEARCHED_LENGTH / VALUE_LENGTH + 1;
  // These may be the words of one command, or several lines.
  if (Array.isArray(value) && COMMAND_ARGUMENT.test(key) && value.length < most)
    return [
      [key, textsOf(value).join(' ')],
      ['', value],
    ];
  if (Array.isArray(value)) return value.slice(0, most).map((item) => [key, item]);
  if (!isMap(value)) return [];
  return Object.keys(value)
    .slice(0, most)
    .flatMap((name) => [[name, value[name]] as const, ['', name] as const]);
}

function addressesInValue(key: string, text: string): string[] {
  if (COMMAND_ARGUMENT.test(key)) return addressesInLine(text);
  if (HOST_ARGUMENT.test(key)) return addressesInDestination(text);
  const found = addressesInText(text, 'prose');
  const isDate = /^\d{4}-\d\d-\d\d\b(?!-)/.test(text);
  return found.length === 0 && ACCOUNT_ARGUMENT.test(key) && !isDate ? numbersInText(text) : found;
}

/** Only the start of a URL is its host. Its path and query may have file names. */
function addressesInDestination(text: string): string[] {
  const start = text.replace(/^\/\//, '').replace(/[/?#].*/s, '');
  return [...addressesInText(start, 'destination'), ...addressesInText(text, 'prose')];
}

function addressesInLine(line: string): string[] {
  const commands = (line.length > MAX_SHELL_LENGTH ? undefined : readShellLine(line)) ?? [];
  if (isOnlyCommit(line, commands)) return [];
  return [
    ...addressesInText(line, 'prose'),
    ...commands.flatMap(destinationsOf).flatMap(addressesInDestination),
  ];
}

/**
 * Whether the line only makes a local commit. Coding agents sign every commit message with a mail address, and the
 * message reaches nobody before a push.
 */
function isOnlyCommit(line: string, commands: readonly ShellCommand[]): boolean {
  // The parser drops redirections, and does not look for substitutions in a here-document with an unquoted marker.
  if (/\/dev\/(?:tcp|udp)|<<-?[ \t]*[^\s'"-]/.test(line)) return false;
  return (
    commands.some(({ words }) => words.includes('commit')) &&
    commands.every(({ words }) => COMMIT_STEP.test(words.join(' ')))
  );
}

function destinationsOf({ words }: ShellCommand): string[] {
  if (words.some((word) => COPY_PROGRAM.test(word)))
    return words.flatMap((word) => /^[^:/]+(?=:)/.exec(word) ?? []);
  const start = words.findIndex((word) => NETWORK_PROGRAM.test(word));
  if (start < 0) return [];
  return words.filter(
    (word, at) => at > start && !/^[-@]|\s/.test(word) && !VALUE_OPTION.test(words[at - 1] ?? ''),
  );
}
