// Renders the help of a program and of its commands.

import { renderSettingsHelp } from '../../runtime/settings-reference.ts';
import type { Command, Program } from './command.ts';

const INDENT = '  ';

/** `flyball --help`. */
export function renderOverview({ name, purpose, start, commands }: Program, version: string): string {
  const width = Math.max(...commands.map((command) => command.name.length));
  return [
    `${name} ${version}: the governor for AI agents`,
    '',
    purpose,
    '',
    'Commands:',
    ...commands.map((command) => `${INDENT}${command.name.padEnd(width)}  ${command.summary}`),
    '',
    'Start with:',
    `${INDENT}${start}`,
    '',
    `\`${name} COMMAND --help\` shows a command with examples.`,
    '',
  ].join('\n');
}

/** `flyball COMMAND --help`. */
export function renderHelp({ name }: Pick<Program, 'name'>, command: Command): string {
  const settings = renderSettingsHelp(command.table);
  const width = Math.max(...command.examples.map(([line]) => line.length));
  return [
    ...command.usage.map((usage, i) => `${i === 0 ? 'Usage:' : '      '} ${name} ${usage}`),
    '',
    command.description,
    '',
    'Examples:',
    ...command.examples.map(([line, meaning]) => `${INDENT}${line.padEnd(width)}  # ${meaning}`),
    ...(settings === '' ? [] : ['', 'Settings:', settings]),
    '',
  ].join('\n');
}
