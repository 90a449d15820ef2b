// `flyball import FILE`: writes policies from the limits in another program's configuration.

import { basename, extname } from 'node:path';
import { oddCharacterHint } from '../../runtime/odd-character.ts';
import { toPrintable } from '../../runtime/printable.ts';
import { Problem } from '../../runtime/problem.ts';
import { type Command, EXIT, type Terminal } from '../command/command.ts';
import { renderComments, renderPolicies } from '../policy/policy-draft.ts';
import { readFiles, readStandardInput, STANDARD_INPUT } from '../policy/policy-files.ts';
import type { PolicyFile } from '../policy/policy-yaml.ts';
import { isLiteLlm, LITELLM_NOTES, translateLiteLlm } from './litellm.ts';
import { isOpenClaw, OPENCLAW_NOTES, translateOpenClaw } from './openclaw.ts';
import { readSource } from './source-value.ts';
import { Translation } from './translation.ts';

const FORMATS = [
  { name: 'OpenClaw', isIn: isOpenClaw, translate: translateOpenClaw, notes: OPENCLAW_NOTES },
  { name: 'LiteLLM', isIn: isLiteLlm, translate: translateLiteLlm, notes: LITELLM_NOTES },
];

const MAX_LINE = 1_024;

/** Prints the policies. What has no counterpart is named on standard error, and in comments. */
export const importLimits: Command<Record<never, never>> = {
  name: 'import',
  summary: 'write policies from an OpenClaw or LiteLLM configuration',
  group: 'policies',
  exitCodes: { 1: 'FILE cannot be read, or has no limit that can be imported' },
  usage: ['import FILE'],
  description:
    'Prints policies with the limits of FILE: the rate_limits block of OpenClaw, or\n' +
    'the budgets, rpm and tpm of LiteLLM. Each setting without a counterpart is\n' +
    'named with its line. Credentials are never printed. The FILE - is standard\n' +
    'input. docs/import.md lists what becomes of each setting.',
  examples: [['flyball import config.yaml > policies/imported.yaml', 'then read its comments']],
  table: {},
  run: async ({ words, terminal }) => {
    const [path, ...others] = words;
    if (path === undefined || others.length > 0) {
      terminal.err('flyball import: give one FILE. For example: flyball import config.yaml\n');
      return EXIT.usage;
    }
    try {
      translate(await read(path), terminal);
      return EXIT.ok;
    } catch (error) {
      if (!(error instanceof Problem)) throw error;
      terminal.err(`${toPrintable(`flyball import: ${path}: ${error.message}`, MAX_LINE)}\n`);
      return EXIT.problems;
    }
  },
};

async function read(path: string): Promise<PolicyFile> {
  const { files, problems } = await (path === '-' ? readStandardInput() : readFiles([path]));
  const file = files.find(({ name }) => name === path || name === STANDARD_INPUT);
  if (file !== undefined) return file;
  throw new Problem('INVALID', problems[0]?.message ?? 'is a directory: give one file');
}

function translate({ name, text }: PolicyFile, terminal: Terminal): void {
  const documents = readSource(text);
  const formats = FORMATS.filter(({ isIn }) => documents.some(isIn));
  if (formats.length === 0) {
    const wanted = "OpenClaw's rate_limits nor LiteLLM's model_list or settings";
    throw new Problem('INVALID', `has neither ${wanted} at its top level${oddCharacterHint(text)}`);
  }
  const translation = new Translation();
  for (const format of formats)
    for (const root of documents.filter(format.isIn)) format.translate(root, translation);
  const { rules, leftOut } = translation;
  const notes = leftOut.map(({ line, path, reason }) => `${line}: ${path} is not imported: ${reason}`);
  for (const note of notes) terminal.err(`${toPrintable(`${name}:${note}`, MAX_LINE)}\n`);
  if (rules.length === 0)
    throw new Problem('INVALID', 'has no limit that can be imported; flyball init writes a first policy');
  const comments = [
    `Imported from ${basename(name)}, a configuration of ${formats.map((format) => format.name).join(' and ')}.`,
    ...formats.flatMap((format) => format.notes),
    ...notes.map((note) => `line ${note}`),
  ];
  // Named after the file, so that several imports can be active together.
  terminal.out(renderComments(comments) + renderPolicies(basename(name, extname(name)), rules));
  terminal.err(`flyball import: rules written: ${rules.length}, settings not imported: ${leftOut.length}\n`);
}
