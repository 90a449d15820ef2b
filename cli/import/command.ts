// `flyball import FILE`: generates policies from the limits in another program's configuration.

import { writeFileSync } from 'node:fs';
import { basename, extname } from 'node:path';
import { oddCharacterHint } from '../../lib/runtime/odd-character.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { string } from '../../lib/runtime/setting-parsers.ts';
import { type Command, EXIT, type Terminal } from '../command/command.ts';
import { toShellWord } from '../command/shell-word.ts';
import { renderComments, renderPolicies } from '../policy/policy-draft.ts';
import { readFiles, readStandardInput, STANDARD_INPUT } from '../policy/policy-files.ts';
import type { PolicyFile } from '../policy/policy-yaml.ts';
import { unwrapManifests } from './kubernetes-objects.ts';
import { isLiteLlm, translateLiteLlm } from './litellm.ts';
import { renderPrices } from './litellm-prices.ts';
import { isOpenClaw, translateOpenClaw } from './openclaw.ts';
import { readSource } from './read-source.ts';
import type { SourceValue } from './source-value.ts';
import { Translation } from './translation.ts';

const FORMATS = [
  { name: 'OpenClaw', isIn: isOpenClaw, translate: translateOpenClaw },
  { name: 'LiteLLM', isIn: isLiteLlm, translate: translateLiteLlm },
];

const MAX_LINE = 1_024;
const NAMES_PER_LINE = 6;
const UNREAD_DEPTH = 3;

const TABLE = {
  writePrices: {
    flag: '--write-prices',
    parser: string('FILE'),
    doc: "Write the prices of LiteLLM's models to this new file, for use with --prices in run and serve.",
  },
} as const;

/** Prints the policies. Unsupported settings are reported on standard error and in comments. */
export const importLimits: Command<typeof TABLE> = {
  name: 'import',
  summary: 'write policies from an OpenClaw or LiteLLM configuration',
  group: 'policies',
  exitCodes: { 1: 'FILE cannot be read or has nothing to import, or the prices cannot be written' },
  usage: ['import FILE [--write-prices FILE]'],
  description:
    "Prints policies with the limits from FILE: OpenClaw's denied tools and concurrency,\n" +
    "or LiteLLM's budgets, rpm and tpm. Skipped settings are listed.\n" +
    'Credentials are never printed. Use - to read standard input.\n' +
    'See docs/reference/files.md#what-import-maps for how each setting is mapped.',
  examples: [['flyball import config.yaml > policies/imported.yaml', 'then review its comments']],
  table: TABLE,
  positionals: { required: 'FILE', max: 1, hint: () => 'For example: flyball import config.yaml' },
  run: async ({ words: [path = ''], settings, terminal }) => {
    try {
      translate(await read(path), settings.writePrices, terminal);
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
  throw new Problem('INVALID', problems[0]?.message ?? 'is a folder: specify a single file');
}

function translate({ name, text }: PolicyFile, pricesPath: string | undefined, terminal: Terminal): void {
  const documents = unwrapManifests(readSource(text), text);
  const formats = FORMATS.filter(({ isIn }) => documents.some(isIn));
  if (formats.length === 0) {
    const wanted = "OpenClaw's agents, tools or rate_limits nor LiteLLM's model_list or settings";
    throw new Problem(
      'INVALID',
      `has neither ${wanted} at its top level or in a ConfigMap${oddCharacterHint(text)}`,
    );
  }
  const translation = new Translation(pricesPath !== undefined);
  for (const format of formats)
    for (const root of documents.filter(format.isIn)) format.translate(root, translation);
  const { rules, prices, leftOut } = translation;
  const say = (line: string): void => terminal.err(`${toPrintable(line, MAX_LINE)}\n`);
  // Other documents are no configuration, and the words in a Secret must not be printed.
  const configs = documents.filter((root) => formats.some(({ isIn }) => isIn(root)));
  const reasons = leftOut.map(
    ({ line, path, reason, isPartial }) =>
      `${line}: ${path} was ${isPartial ? 'imported in part' : 'not imported'}: ${reason}`,
  );
  const unread = describeUnread(configs.flatMap((root) => translation.unreadIn(root)));
  for (const reason of reasons) say(`${name}:${reason}`);
  for (const line of unread) say(`${name}: ${line}`);
  if (rules.length + prices.size === 0)
    throw new Problem(
      'INVALID',
      'has no limits that can be imported; run flyball init to create a starter policy',
    );
  if (pricesPath !== undefined) say(`flyball import: ${writePrices(pricesPath, translation)}`);
  const comments = [
    `Imported from ${basename(name)} (${formats.map((format) => format.name).join(' and ')} configuration).`,
    ...translation.notes,
    ...reasons.map((reason) => `line ${reason}`),
    ...unread,
  ];
  // Name the policy after the file, so that several imported policies can be active together.
  if (rules.length > 0)
    terminal.out(renderComments(comments) + renderPolicies(basename(name, extname(name)), rules), 'file');
  const others = unread.length > 0 ? ', besides the other ignored settings above' : '';
  const skipped = leftOut.filter(({ isPartial }) => !isPartial).length;
  say(`flyball import: rules written: ${rules.length}, settings not imported: ${skipped}${others}`);
}

/** Lists the ignored settings, in case one of them is a limit that the importer does not recognize. */
function describeUnread(values: readonly SourceValue[]): string[] {
  const paths = values.map(({ path }) =>
    path
      .replace(/\[\d+\]/g, '')
      .split('.', UNREAD_DEPTH)
      .join('.'),
  );
  const names = [...new Set(paths)];
  return Array.from(
    { length: Math.ceil(names.length / NAMES_PER_LINE) },
    (_, at) =>
      `other ignored settings: ${names.slice(at * NAMES_PER_LINE, (at + 1) * NAMES_PER_LINE).join(', ')}`,
  );
}

/** Writes the price table and returns a message for the user. Never overwrites a file. */
function writePrices(path: string, translation: Translation): string {
  const { prices } = translation;
  if (prices.size === 0) return `no prices to import, so ${path} was not written`;
  try {
    writeFileSync(path, renderPrices(prices), { flag: 'wx' });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const cause = code === 'EEXIST' ? 'file already exists; remove it, or' : `${code}:`;
    throw new Problem(
      'UNAVAILABLE',
      `failed to write ${path}: ${cause} pass a different FILE to --write-prices`,
      error,
    );
  }
  const pricesHint = `run with --prices ${toShellWord(path)}`;
  translation.note(`Dollar limits use the imported prices only if you ${pricesHint}`);
  return `prices written: ${prices.size}; ${pricesHint}`;
}
