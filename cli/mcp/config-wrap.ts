// Edits a client's configuration to insert `flyball mcp` before each stdio server command, or to remove it again.
// Unwrapping needs only the file itself, so the user may edit the file in between. No backup is kept, because it would
// duplicate the API keys in the file.

import { basename } from 'node:path';
import { type ConfigFormat, type ConfigValue, readConfigValues } from '../command/config-values.ts';

/** The command that the client should launch, and its flags other than `--name`. */
export type Wrapper = { readonly command: string; readonly flags: readonly string[] };

/** The new text, and the outcome for each server. */
export type EditedConfig = {
  readonly text: string;
  readonly servers: readonly { readonly name: string; readonly outcome: string }[];
};

type Server = {
  readonly name: string;
  readonly command: ConfigValue;
  readonly args: ConfigValue | undefined;
  readonly words: readonly ConfigValue[];
};

type Replacement = { readonly start: number; readonly end: number; readonly text: string };
type Change = { readonly outcome: string; readonly replacements?: readonly Replacement[] };

/**
 * Matches the path of a server field, with the keys joined by newlines. This includes Claude Code's per-project
 * servers.
 */
const SERVER_FIELD =
  /^(?:(?:projects\n.*\n)?mcpServers|mcp_servers|(?:(?:settings\n|customizations\nvscode\n)?mcp[\n.])?servers)\n.*\n.*$/;

/**
 * Matches a hand-written `flyball mcp` wrapper that is started through npx or a shell. Wrapping such a server again
 * would count each call twice.
 */
const WRAPPER_IN_LINE = /(?:^|[\s/"'])flyball(?:@\S+)?["']? mcp(?: .*)? -- /;

/**
 * The opening of an `args` list that `wrap` added. The space after the bracket is the marker. A list without the space
 * existed before wrapping, so `unwrap` keeps it even if it is empty.
 */
const ADDED_LIST = '[ ';

/**
 * Wraps each stdio server that is not yet wrapped.
 *
 * @throws Problem (INVALID) if the text is not valid in its format.
 */
export function wrapConfig(text: string, format: ConfigFormat, wrapper: Wrapper): EditedConfig {
  return editServers(text, format, (server) => {
    const { name, command, args } = server;
    const obstacle = obstacleOf(text, server);
    if (obstacle !== undefined) return { outcome: obstacle };
    const own = ['mcp', '--name', toName(name), ...wrapper.flags, '--'].map((word) => JSON.stringify(word));
    const words = [...own, text.slice(command.start, command.end)].join(', ');
    const inserted =
      args === undefined
        ? insertion(command.end, `${argsKey(text, format, command)}${ADDED_LIST}${words} ]`)
        : insertion(args.start + 1, server.words.length > 0 ? `${words}, ` : words);
    return {
      outcome: 'wrapped',
      replacements: [{ ...command, text: JSON.stringify(wrapper.command) }, inserted],
    };
  });
}

/**
 * Unwraps each server. The original text is restored exactly, apart from any edits made since wrapping.
 *
 * @throws Problem (INVALID) if the text is not valid in its format.
 */
export function unwrapConfig(text: string, format: ConfigFormat): EditedConfig {
  return editServers(text, format, (server) => {
    const { command, args, words } = server;
    const original = originalOf(server);
    if (original === undefined || args === undefined) return { outcome: 'not wrapped' };
    const wasAdded =
      text.slice(command.end, words[0]?.start) === argsKey(text, format, command) + ADDED_LIST &&
      text.slice(original.end, args.end) === ' ]';
    const removed = wasAdded
      ? { start: command.end, end: args.end, text: '' }
      : removeWords(text, args, original);
    const restored = { ...command, text: text.slice(original.start, original.end) };
    return { outcome: 'unwrapped', replacements: [restored, removed] };
  });
}

/**
 * Removes the list items up to and including `last`, and the comma that follows. A comment before that comma is
 * preserved.
 */
function removeWords(text: string, list: ConfigValue, last: ConfigValue): Replacement {
  const rest = text.slice(last.end, list.end);
  const [, gap = '', comma = ''] = /^((?:\s|(?:#|\/\/)[^\r\n]*|\/\*.*?\*\/)*)(, ?)?/s.exec(rest) ?? [];
  return { start: list.start + 1, end: last.end + gap.length + comma.length, text: gap };
}

function editServers(text: string, format: ConfigFormat, edit: (server: Server) => Change): EditedConfig {
  const changes = findServers(readConfigValues(text, format)).map(({ name, command, ...rest }) => {
    const change: Change =
      command === undefined
        ? {
            outcome:
              'skipped: not a stdio server; govern it with --upstream (docs/guides/mcp-and-http-tools.md#mcp-over-http)',
          }
        : edit({ name, command, ...rest });
    return { name, ...change };
  });
  const edited = changes
    .flatMap(({ replacements = [] }) => replacements)
    .sort((a, b) => b.start - a.start)
    .reduce((whole, { start, end, text: put }) => whole.slice(0, start) + put + whole.slice(end), text);
  return { text: edited, servers: changes.map(({ name, outcome }) => ({ name, outcome })) };
}

function findServers(
  values: readonly ConfigValue[],
): (Omit<Server, 'command'> & { command: ConfigValue | undefined })[] {
  const serverFields = values.filter(({ path }) => SERVER_FIELD.test(path.join('\n')));
  const fieldsByServer = Map.groupBy(serverFields, ({ path }) => path.slice(0, -1).join('\n'));
  return [...fieldsByServer.values()].map((fields) => {
    const [command, args] = ['command', 'args'].map((key) =>
      fields.findLast(({ path }) => path.at(-1) === key),
    );
    const words = values.filter(
      ({ start, end }) => args !== undefined && start > args.start && end < args.end,
    );
    return { name: fields[0]?.path.at(-2) ?? '', command, args, words };
  });
}

function obstacleOf(text: string, server: Server): string | undefined {
  const { command, args, words } = server;
  if (command.text === undefined) return 'skipped: command must be a string';
  if (originalOf(server) !== undefined) return 'already wrapped; unwrap it first to change its settings';
  if (WRAPPER_IN_LINE.test([command, ...words].map((word) => word.text).join(' ')))
    return 'already wrapped manually';
  if (args !== undefined && text[args.start] !== '[') return 'skipped: args must be a list';
  // Some clients accept a full command line in `command` and split it themselves.
  const isLine = (words.length === 0 ? /^[^/\s]*\s|\s[-/]/ : /^[^/\s]*\s/).test(command.text);
  return isLine ? 'skipped: move the arguments from command to args' : undefined;
}

/** Finds the original command among a wrapped server's arguments. Returns undefined if the server is not wrapped. */
function originalOf({ command, words }: Server): ConfigValue | undefined {
  const separator = words.findIndex(({ text }) => text === '--');
  const isWrapped = basename(command.text ?? '') === 'flyball' && words[0]?.text === 'mcp' && separator > 0;
  return isWrapped ? words[separator + 1] : undefined;
}

/**
 * Returns the separator and key that introduce a new `args` field after `command`. If the TOML key for `command` is
 * dotted, `args` gets the same prefix.
 */
function argsKey(text: string, format: ConfigFormat, { keyStart, start, isInline }: ConfigValue): string {
  if (format === 'json') return ', "args": ';
  const lineEnd = text.includes('\r\n') ? '\r\n' : (/[\r\n]/.exec(text)?.[0] ?? '\n');
  return `${isInline ? ', ' : lineEnd}${text.slice(keyStart, start).replace(/[^.]*$/, 'args = ')}`;
}

function insertion(at: number, text: string): Replacement {
  return { start: at, end: at, text };
}

/**
 * Converts a server name to the prefix that clients add to the server's tool names. The result is a valid `--name`
 * value.
 */
function toName(server: string): string {
  return (
    server
      .replaceAll(/[^\w-]/g, '_')
      .replace(/^[_-]+/, '')
      .slice(0, 63) || 'stdio'
  );
}
