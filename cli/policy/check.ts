// `flyball check PATH`: validates policy files.

import { limitName } from '../../core/denial/violation.ts';
import type { Policy } from '../../core/policy/policy.ts';
import type { PolicyLoad } from '../../core/policy/policy-source.ts';
import { capOf } from '../../core/policy/strict.ts';
import { actionsIn, toActionEntry } from '../../core/policy/tool-list.ts';
import { describeGeneralRules, TOOLS_PAGE } from '../../core/policy/warnings/tool-warnings.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { boolean, paths } from '../../lib/runtime/setting-parsers.ts';
import { type Command, EXIT } from '../command/command.ts';
import { type OutputStyle, outStyle } from '../command/output-style.ts';
import { count, describeProblems, describeWarnings, MAX_LINE } from './load-words.ts';
import { warnAboutPolicies } from './name-warnings.ts';
import { readPolicyFiles } from './policy-directory.ts';
import { STANDARD_INPUT } from './policy-files.ts';
import { describeRate, refillingRates } from './rate-words.ts';

const TABLE = {
  policies: {
    flag: '--policies',
    parser: paths(),
    doc: 'Check this path together with all other --policies paths, as run loads them. Each positional PATH is checked separately.',
  },
  json: { flag: '--json', parser: boolean(), default: 'false', doc: 'Print JSON.' },
} as const;

const HARD_CAP =
  'For a hard cap, add strict: true to a rate, or use a budget (docs/start/concepts.md#hard-caps).\n';

/** Prints every problem of every file. The exit code is 1 if there is any. */
export const check: Command<typeof TABLE> = {
  name: 'check',
  summary: 'validate policies and list every problem',
  group: 'policies',
  exitCodes: { 1: 'a file has a problem, or cannot be read' },
  usage: ['check PATH... [--json]', 'check --policies PATH --policies PATH... [--json]'],
  description:
    'Loads policy files or folders as `run` does, and reports every problem with its\n' +
    'file, line, path, value and suggested fix. Valid fields that this version does not enforce are also rejected,\n' +
    'so that no limit is silently ignored. For each valid rate, prints the maximum\n' +
    'that it allows in one window. Warns about expired overrides, and about models, agents and labels that seem\n' +
    'misspelled. Use - to read standard input.',
  examples: [
    ['flyball check policies/', 'all files in a folder'],
    ['flyball check policy.yaml && git push', 'exit code 1 when there is a problem'],
    ['cat policy.yaml | flyball check - --json', 'read standard input, print JSON'],
  ],
  table: TABLE,
  run: async ({ settings, words, terminal, fail }) => {
    const sources = [...new Set(words), ...(settings.policies === undefined ? [] : [settings.policies])];
    if (sources.length === 0)
      return fail('missing argument PATH. For example: flyball check policies/', EXIT.usage);
    const results: ReturnType<typeof toJson>[] = [];
    for (const source of sources) {
      const load = await withMoreWarnings(await readPolicyFiles(source), terminal.env);
      const names = source === '-' ? [STANDARD_INPUT] : [source].flat();
      results.push(toJson(names, load));
      if (!settings.json) terminal.out(describe(names.join(', '), load, outStyle(terminal)), 'prose');
    }
    const valid = results.every((result) => result.valid);
    if (settings.json) terminal.out(`${JSON.stringify({ valid, results }, toPrintableValue, 2)}\n`);
    return valid ? EXIT.ok : EXIT.problems;
  },
};

async function withMoreWarnings(load: PolicyLoad, env: NodeJS.ProcessEnv): Promise<PolicyLoad> {
  if (load.kind === 'broken') return load;
  const aboutTools = load.policies.flatMap((policy) => {
    const sentence = describeGeneralRules(policy);
    return sentence === undefined ? [] : [`policy ${policy.name}: ${sentence}; see ${TOOLS_PAGE}`];
  });
  const aboutNames = await warnAboutPolicies(load.policies, env);
  return { ...load, warnings: [...load.warnings, ...aboutTools, ...aboutNames] };
}

function toJson(paths: readonly string[], load: PolicyLoad) {
  const policies = load.kind === 'loaded' ? load.policies : [];
  const problems = load.kind === 'broken' ? load.problems : [];
  return {
    paths,
    valid: load.kind === 'loaded',
    policies: policies.map(({ namespace, name, limits }) => ({
      namespace: namespace ?? null,
      name,
      limits: limits.length,
    })),
    problems: problems.map(({ where, path, value, message }) => {
      const [, file = where, line] = /^(.*):(\d+)$/s.exec(where) ?? [];
      return { file, line: line === undefined ? null : Number(line), field: path, value, message };
    }),
    warnings: load.warnings ?? [],
  };
}

function toPrintableValue(_key: string, value: unknown): unknown {
  return typeof value === 'string' ? toPrintable(value, MAX_LINE) : value;
}

function describe(path: string, load: PolicyLoad, style: OutputStyle): string {
  if (load.kind === 'broken') return describeProblems(load, style);
  const limits = load.policies.reduce((sum, policy) => sum + policy.limits.length, 0);
  return `${describeWarnings(load, style)}${describeApprovals(load.policies)}${describeRates(load.policies)}${path}: ${count(load.policies.length, 'policy', 'policies')} with ${count(limits, 'limit', 'limits')}, ${style.paint('green', 'valid')}\n`;
}

/** Returns one line per enforced rule that requires approval. */
function describeApprovals(policies: readonly Policy[]): string {
  const toEntry = (tool: string): string => actionsIn([tool]).map(toActionEntry)[0] ?? tool;
  return policies
    .filter(({ mode }) => mode === 'Enforce')
    .flatMap(({ name, requireApproval = [] }) =>
      requireApproval.map(
        ({ tools, when, defer }) =>
          `${name} requires ${defer ? 'a deferred ' : ''}approval for ${tools.map(toEntry).join(', ')}${when ? `, if ${when.trim().replaceAll(/\s+/g, ' ')}` : ''}`,
      ),
    )
    .map((line) => `${toPrintable(line, MAX_LINE)}\n`)
    .join('');
}

/** Returns one line per enforced rate, plus a hint if any rate is not a hard cap. */
function describeRates(policies: readonly Policy[]): string {
  const rates = policies.flatMap(({ name, limits }) =>
    limits
      .filter(({ mode }) => mode === 'Enforce')
      .flatMap((limit) =>
        refillingRates(limit).map((rate) => ({
          isHard: capOf(limit.unit, rate) !== undefined,
          line: `${limitName(name, limit.name)} ${describeRate(limit.unit, rate)}\n`,
        })),
      ),
  );
  return rates.map(({ line }) => line).join('') + (rates.every(({ isHard }) => isHard) ? '' : HARD_CAP);
}
