// Renders the help of a program and of its commands, 80 columns wide.

import { describeFlags, describeVariables, type SettingHelp } from '../../lib/runtime/settings-reference.ts';
import { type Command, EXIT, GROUPS, type Program } from './command.ts';
import { USUAL_COLUMNS as COLUMNS, type OutputStyle } from './output-style.ts';
import { fillLines } from './wrap.ts';

const INDENT = '  ';
const FLAG_INDENT = INDENT.repeat(3);

/** Help longer than this is reduced to the first examples and the common flags. */
const SCREEN_LINES = 50;
const SHORT_EXAMPLES = 2;
const SHORT_FLAGS = 6;

const USUAL_EXIT_CODES = {
  [EXIT.ok]: 'success',
  [EXIT.usage]: 'invalid command line',
  [EXIT.failed]: 'Flyball failed, or could not reach or read a required resource',
};

type Paint = OutputStyle['paint'];

/** Renders `flyball --help`, or `flyball --help-all` if `isAll` is set. */
export function renderOverview(
  { name, purpose, start, commands: all }: Program,
  version: string,
  paint: Paint,
  isAll: boolean,
): string {
  const commands = all.filter(({ group }) => isAll || group !== 'internal');
  const width = Math.max(...commands.map((command) => command.name.length));
  const groups = Object.entries(GROUPS).flatMap(([group, title]) => {
    const members = commands.filter((command) => command.group === group);
    const lines = members.flatMap((command) => termLines(command.name, command.summary, width, paint));
    return section(title, lines, paint);
  });
  const exitCodes = { [EXIT.problems]: 'the command found a problem, or the requested item was not found' };
  return [
    `${name} ${version}: the governor for AI agents`,
    '',
    ...proseLines(purpose),
    ...groups,
    ...section('Exit codes', exitCodeLines(exitCodes, paint), paint),
    ...section('Get started', [INDENT + start], paint),
    '',
    `Run \`${name} COMMAND --help\` for details and examples.`,
    '',
  ].join('\n');
}

/** Renders `flyball COMMAND --help`: the full help if it fits on one screen, otherwise a summary. */
export function renderHelp(program: Pick<Program, 'name'>, command: Command, paint: Paint): string {
  const full = renderFullHelp(program, command, paint);
  if (full.trimEnd().split('\n').length <= SCREEN_LINES) return full;
  const { name, summary, examples, table, commonFlags } = command;
  const all = describeFlags(table);
  const common =
    commonFlags?.flatMap((flag) => all.filter(({ typed }) => typed.split(/,? /).includes(flag))) ??
    all.slice(0, SHORT_FLAGS);
  const flags = common.flatMap(({ typed, doc }) => [
    INDENT + paint('cyan', typed),
    ...fillLines(firstSentence(doc).split(' '), COLUMNS, FLAG_INDENT),
  ]);
  return [
    usageText(program, command, paint),
    '',
    ...proseLines(`${summary.charAt(0).toUpperCase()}${summary.slice(1)}.`),
    ...section('Examples', exampleLines(examples.slice(0, SHORT_EXAMPLES), paint), paint),
    ...section('Common settings', flags, paint),
    '',
    ...proseLines(
      `Run \`${program.name} ${name} --help-all\` for details and all ${Object.keys(table).length} settings.`,
    ),
    '',
  ].join('\n');
}

/** Renders `flyball COMMAND --help-all`. */
export function renderFullHelp(program: Pick<Program, 'name'>, command: Command, paint: Paint): string {
  const toLines = ({ typed, doc, facts }: SettingHelp): string[] => [
    INDENT + paint('cyan', typed),
    ...fillLines([...doc.split(' '), ...factItems(facts)], COLUMNS, FLAG_INDENT),
  ];
  return [
    usageText(program, command, paint),
    '',
    ...proseLines(command.description),
    ...section('Examples', exampleLines(command.examples, paint), paint),
    ...section('Settings', describeFlags(command.table).flatMap(toLines), paint),
    ...section('Environment variables', describeVariables(command.table).flatMap(toLines), paint),
    ...section('Exit codes', exitCodeLines(command.exitCodes, paint), paint),
    '',
  ].join('\n');
}

function usageText({ name }: Pick<Program, 'name'>, { usage }: Command, paint: Paint): string {
  const lines = usage.flatMap((line, at) =>
    fillLines(usageItems(line), COLUMNS, `${at === 0 ? 'Usage:' : '      '} ${name} `, ' '.repeat(11)),
  );
  return lines.join('\n').replace('Usage:', paint('bold', 'Usage:'));
}

function exampleLines(examples: Command['examples'], paint: Paint): string[] {
  return examples.flatMap(([line, meaning]) => [
    ...fillLines(meaning.split(' '), COLUMNS, `${INDENT}# `).map((comment) => paint('dim', comment)),
    ...shellLines(line),
  ]);
}

function firstSentence(text: string): string {
  return /^.*?\.(?= |$)/.exec(text)?.[0] ?? text;
}

function section(title: string, lines: readonly string[], paint: Paint): string[] {
  return lines.length === 0 ? [] : ['', paint('bold', `${title}:`), ...lines];
}

function termLines(term: string, text: string, width: number, paint: Paint): string[] {
  const head = `${INDENT}${term.padEnd(width)}  `;
  const [first = '', ...others] = fillLines(text.split(' '), COLUMNS, head, ' '.repeat(head.length));
  return [first.replace(term, paint('cyan', term)), ...others];
}

function exitCodeLines(own: Command['exitCodes'], paint: Paint): string[] {
  return Object.entries({ ...USUAL_EXIT_CODES, ...own }).flatMap(([code, meaning]) =>
    termLines(code, meaning, 3, paint),
  );
}

/** Reflows text. A line break is preserved only if it follows a sentence or is next to an indented line. */
function proseLines(text: string): string[] {
  const paragraphs: string[] = [];
  for (const line of text.split('\n')) {
    const isContinued = /^\S.*[^.]$/.test(paragraphs.at(-1) ?? '') && /^\S/.test(line);
    paragraphs.push(isContinued ? `${paragraphs.pop()} ${line}` : line);
  }
  return paragraphs.flatMap((paragraph) =>
    fillLines(paragraph.trim().split(' '), COLUMNS, /^ */.exec(paragraph)?.[0]),
  );
}

/** Splits a usage line for wrapping, keeping bracketed groups together. */
function usageItems(line: string): string[] {
  return line.match(/(?:\[[^\]]*\]|\S)+/g) ?? [];
}

function factItems(facts: string): string[] {
  return FLAG_INDENT.length + facts.length > COLUMNS ? facts.split(' ') : [facts];
}

/**
 * Wraps a long command with backslash continuations, so that it can still be pasted. Quoted strings and `--flag value`
 * pairs are not split.
 */
function shellLines(line: string): string[] {
  if (INDENT.length + line.length <= COLUMNS) return [INDENT + line];
  const words = line.match(/(?:--\S+ (?![-|]))?(?:'[^']*'|"[^"]*"|\S)+/g) ?? [];
  return fillLines(words, COLUMNS - 2, INDENT, INDENT.repeat(2)).map((each, at, all) =>
    at < all.length - 1 ? `${each} \\` : each,
  );
}
