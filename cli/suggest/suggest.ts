// `flyball suggest FILE...`: suggests initial limits from the decision log of a run.

import { stat } from 'node:fs/promises';
import { parse } from 'yaml';
import type { Unit } from '../../core/call/unit.ts';
import { parsePolicies } from '../../core/policy/parse.ts';
import type { Policy } from '../../core/policy/policy.ts';
import { toAmountOf } from '../../core/policy/value/amount.ts';
import { GUESS_FIX } from '../../core/prices/guess-words.ts';
import { type SuggestedLimit, suggestLimits, unitsLeftOut } from '../../core/suggest/suggestion.ts';
import {
  type ProfileCounts,
  SESSION_WINDOW_MS,
  type UsageDistribution,
  type UsageProfile,
} from '../../core/suggest/usage-profile.ts';
import { boolean, type SettingParser } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf } from '../../lib/runtime/settings.ts';
import { mergeLogFiles } from '../../sidecar/observe/records/log-merge.ts';
import { type Command, EXIT, type Terminal } from '../command/command.ts';
import { outStyle, PLAIN } from '../command/output-style.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { SDK_TIMEOUT_MS } from '../simulate/client-holds.ts';
import { replayLogs } from '../simulate/log-replay.ts';
import { MAX_LATE_MS, type ObservedLog, observeLog } from '../simulate/observed-log.ts';
import { toReplayJson, toReplayReport } from '../simulate/replay-report.ts';
import { readSimulationPrices } from '../simulate/simulation-prices.ts';
import { toJsonText } from '../terminal/json.ts';
import { type PrintedReport, toMarkdown, toText } from '../terminal/report.ts';
import { isThin, suggestionYaml } from './suggestion-yaml.ts';

/** The units whose usage a decision log records. */
const LOGGED_UNITS: readonly Unit[] = [
  'Requests',
  'InputTokens',
  'OutputTokens',
  'TotalTokens',
  'Concurrency',
  'USD',
];

/** The settings that `flyball suggest` and `kubectl flyball suggest` have in common. */
export const SUGGEST_SETTINGS = {
  headroom: {
    flag: '--headroom',
    parser: factor(),
    default: '1.5',
    doc: 'Multiply the observed usage by this factor.',
  },
  units: {
    flag: '--units',
    parser: units(),
    default: 'Requests,TotalTokens,USD,Concurrency',
    doc: 'What to limit: any of Requests, InputTokens, OutputTokens, TotalTokens, USD and Concurrency.',
  },
  markdown: {
    flag: '--markdown',
    parser: boolean(),
    default: 'false',
    doc: 'Print the policy and its predicted denials as Markdown, for a pull request comment.',
  },
  json: {
    flag: '--json',
    parser: boolean(),
    default: 'false',
    doc: 'Print JSON: the policies, the usage behind each number, the prediction and the warnings.',
  },
} as const;

/** Prints one policy for each namespace of the log. */
export const suggest: Command<typeof SUGGEST_SETTINGS> = reportingProblems({
  name: 'suggest',
  summary: 'suggest initial limits from a decision log',
  group: 'policies',
  exitCodes: { 1: 'the logs contain no allowed calls' },
  usage: ['suggest FILE... [--headroom FACTOR] [--units UNIT,...] [--json | --markdown]'],
  description:
    'Reads decision logs (--decision-log of run and serve; rotated files or several logs, in any order) and prints a\n' +
    'policy that would have denied calls in about 1 % of windows. For each agent, and for each of its users, tools and models\n' +
    'if there are several, the limit is the 99th percentile of usage per minute, hour and day, times --headroom.\n' +
    'Agents that name their sessions also get a daily budget for each session. Record the log\n' +
    'under a Shadow policy, which denies nothing; with enforced limits, a log shows only the usage that they allowed.\n' +
    'Comments at the end show which logged calls the policy would have held and denied, according to flyball simulate.',
  examples: [
    [
      'flyball suggest decisions.jsonl > policies/suggested.yaml',
      'then review it, and run flyball check policies/',
    ],
    ['flyball suggest decisions.jsonl* --headroom 2', 'rotated files, more headroom'],
  ],
  table: SUGGEST_SETTINGS,
  positionals: { required: 'FILE', hint: () => 'Specify a file that run or serve wrote with --decision-log' },
  problemExitCode: EXIT.failed,
  run: async ({ settings, words, terminal }) => {
    const empty = `no allowed calls found in ${words.join(', ')}; specify a file written by --decision-log while an agent was running`;
    return suggestFrom({ paths: words, command: 'flyball suggest', empty }, settings, terminal);
  },
});

/**
 * The input for a suggestion: the decision logs, the command name, and the message to print if the logs contain no
 * allowed calls.
 */
type SuggestionSource = {
  readonly paths: readonly string[];
  readonly command: string;
  readonly empty: string;
};

/** Keeps the YAML and the report below GitHub's limit of 65,536 characters for a comment. */
const MAX_YAML = 30_000;

/**
 * The predicted effect of the policies, as a report and as JSON. If prediction failed, `json` is null and the report
 * gives the reason.
 */
type Prediction = { readonly report: PrintedReport; readonly json: object | null };

const READ_ONCE = unpredicted('Failed to read the log a second time. Pass it as a file, not as a pipe.');
const NOT_VALID = unpredicted(
  'The log contains amounts that are not valid in a policy. Run `flyball check` to list them.',
);

/**
 * Prints the suggestion, and resolves to the exit code.
 *
 * @throws Problem for a file that cannot be read.
 */
export async function suggestFrom(
  { paths, command, empty }: SuggestionSource,
  settings: SettingsOf<typeof SUGGEST_SETTINGS>,
  terminal: Terminal,
): Promise<number> {
  if (settings.json && settings.markdown) {
    terminal.err(`${command}: --json cannot be combined with --markdown\n`);
    return EXIT.usage;
  }
  let damaged = 0;
  const log = await observeLog(mergeLogFiles(paths, MAX_LATE_MS, () => void damaged++));
  const options = { ...settings, spanMs: log.lastMs - log.firstMs };
  const documents = new Map<string, string>();
  const observed: object[] = [];
  const warnings = timeWarnings(log);
  for (const [tenant, profile] of log.profiles) {
    const limits = suggestLimits(profile, options);
    if (limits.length > 0) documents.set(tenant, suggestionYaml(tenant, limits, originOf(log, profile)));
    observed.push(...toObservedJson(tenant, limits));
    warnings.push(...warningsOf(profile, limits));
  }
  // When there is a suggestion, its prediction already reports the corrupt lines.
  warnings.push(...(documents.size > 0 ? logWarnings(log) : damageWarnings(damaged)));
  for (const warning of warnings) terminal.err(`${command}: warning: ${warning}\n`);
  if (documents.size === 0) {
    terminal.err(`${command}: ${empty}\n`);
    return EXIT.problems;
  }
  const yaml = [...documents.values()].join('---\n');
  const { report, json: prediction } = await predictSuggested(documents, paths);
  if (settings.json) {
    const policies = [...documents.values()].map((document): unknown => parse(document));
    terminal.out(toJsonText({ policies, observed, prediction, warnings }));
  } else if (settings.markdown) terminal.out(suggestionMarkdown(yaml, report, warnings));
  else terminal.out(withPrediction(yaml, report, outStyle(terminal).columns));
  return EXIT.ok;
}

function originOf({ firstMs, lastMs }: ObservedLog, { counts }: UsageProfile): string {
  const at = (ms: number): string => new Date(ms).toISOString().slice(0, 19);
  return `Suggested by flyball from ${counts.calls} calls between ${at(firstMs)} and ${at(lastMs)} UTC.`;
}

/** Warnings about the suggested limits of one namespace. */
function warningsOf(profile: UsageProfile, limits: readonly SuggestedLimit[]): string[] {
  const { counts } = profile;
  const seen = limits.flatMap(({ bound }) =>
    bound.kind === 'rates' ? bound.rates.map((rate) => rate.seen) : [bound.seen],
  );
  return [...thinWarnings(seen), ...meterWarnings(counts, unitsLeftOut(profile)), ...lossWarnings(counts)];
}

function thinWarnings(seen: readonly UsageDistribution[]): string[] {
  const thin = seen.filter(isThin);
  if (thin.length === 0) return [];
  const least = Math.min(...thin.map(({ windows }) => windows));
  return [
    `${thin.length} of ${seen.length} values are based on fewer than 100 windows (as few as ${least}), so they reflect the highest observed usage; record a longer log`,
  ];
}

function meterWarnings(
  { unreadable, freeUnreadable, unpriced, guessed }: ProfileCounts,
  leftOut: ReadonlySet<Unit>,
): string[] {
  const treatmentOf = (unit: Unit): string => (leftOut.has(unit) ? 'omitted' : 'suggested anyway');
  const warnings: string[] = [];
  if (unreadable > 0) {
    warnings.push(
      `token and dollar limits are ${treatmentOf('TotalTokens')}: they deny calls to paid routes that Flyball cannot parse, and the log has ${unreadable} such calls`,
    );
  }
  if (freeUnreadable > 0) {
    warnings.push(
      `token limits are ${treatmentOf('TotalTokens')}: they deny calls to free routes that Flyball cannot parse, and the log has ${freeUnreadable} such calls`,
    );
  }
  if (unpriced > 0) {
    warnings.push(
      `dollar limits are ${treatmentOf('USD')}: they deny calls to models without a price, and the log has ${unpriced} such calls; set prices with --prices`,
    );
  }
  if (guessed > 0)
    warnings.push(`the cost of ${guessed} calls is based on a guessed price; for later calls, ${GUESS_FIX}`);
  return warnings;
}

function lossWarnings({ unsettled, keysLeftOut }: ProfileCounts): string[] {
  return [
    ...(unsettled === 0
      ? []
      : [`the log does not record the usage of ${unsettled} calls; they count as requests only`]),
    ...(keysLeftOut === 0
      ? []
      : [`some windows had more than 10000 keys; calls were omitted from a window ${keysLeftOut} times`]),
  ];
}

/**
 * The threshold for detecting timestamps that are in seconds instead of milliseconds. Read as Unix time in seconds,
 * this value is in 2001, and ten times this value is later than any real log.
 */
const LEAST_SECONDS = 1e9;

function timeWarnings({ firstMs, lastMs }: ObservedLog): string[] {
  const isInSeconds = firstMs >= LEAST_SECONDS && lastMs < 10 * LEAST_SECONDS;
  return isInSeconds
    ? ['the timestamps in the log are in 1970: ts must be in milliseconds, not seconds']
    : [];
}

function damageWarnings(lines: number): string[] {
  return lines === 0
    ? []
    : [`skipped ${lines} lines that are truncated, or have a missing field or a field of the wrong type`];
}

/** Warnings about the log as a whole. */
function logWarnings({ denied, profiles, tenantsLeftOut }: ObservedLog): string[] {
  const calls = [...profiles.values()].reduce((sum, { counts }) => sum + counts.calls, 0);
  const share = Math.ceil((100 * denied) / (denied + calls));
  return [
    ...(denied === 0
      ? []
      : [
          `${denied} calls (${share} %) were denied; the suggested limits reflect only the calls that were allowed`,
        ]),
    ...(tenantsLeftOut === 0
      ? []
      : [`the log has more than 16 namespaces; ${tenantsLeftOut} calls were skipped`]),
  ];
}

/** A decimal factor from 1 to 10. */
function factor(): SettingParser<number> {
  const hint = 'a number from 1 to 10, such as 1.5';
  return {
    form: 'FACTOR',
    hint,
    secret: false,
    parse: (text) => {
      const value = /^\d{1,2}(?:\.\d{1,3})?$/.test(text) ? Number(text) : 0;
      return value >= 1 && value <= 10
        ? { kind: 'valid', value }
        : { kind: 'invalid', problem: `is not a valid factor; must be ${hint}` };
    },
  };
}

/** Units, separated by commas. */
function units(): SettingParser<readonly Unit[]> {
  const hint = `one or more of ${LOGGED_UNITS.join(', ')}, separated by commas`;
  return {
    form: 'UNIT,...',
    hint,
    secret: false,
    parse: (text) => {
      const words = text.split(',').map((word) => word.trim());
      const known = LOGGED_UNITS.filter((unit) => words.includes(unit));
      const wrong = words.find((word) => !LOGGED_UNITS.some((unit) => unit === word));
      return wrong === undefined
        ? { kind: 'valid', value: known }
        : { kind: 'invalid', problem: `contains the unsupported unit "${wrong}"; must be ${hint}` };
    },
  };
}

/**
 * Converts the observed usage behind a namespace's suggested limits to JSON. `windowSeconds` is null for concurrency
 * limits.
 */
function toObservedJson(namespace: string, limits: readonly SuggestedLimit[]): object[] {
  return limits.flatMap(({ name, unit, bound }) => {
    const only = bound.kind === 'budget' ? SESSION_WINDOW_MS : undefined;
    const windows = bound.kind === 'rates' ? bound.rates : [{ windowMs: only, seen: bound.seen }];
    return windows.map(({ windowMs, seen }) => ({
      namespace,
      limit: name,
      unit,
      windowSeconds: windowMs === undefined ? null : windowMs / 1_000,
      ...toSeenJson(unit, seen),
    }));
  });
}

function toSeenJson(unit: Unit, seen: UsageDistribution): object {
  const { agent, windows, keys, p50, p99, max } = seen;
  const amount = (steps: number) => toAmountOf(unit, Math.ceil(steps));
  return { agent, windows, keys, p50: amount(p50), p99: amount(p99), max: amount(max), thin: isThin(seen) };
}

/**
 * Predicts the effect of the suggested policies. `documents` has the YAML of one policy per namespace. Throws a Problem
 * if a file cannot be read.
 */
async function predictSuggested(
  documents: ReadonlyMap<string, string>,
  paths: readonly string[],
): Promise<Prediction> {
  // Opening a named pipe a second time would block forever.
  const files = await Promise.all(paths.map((path) => stat(path).catch(() => undefined)));
  if (!files.every((file) => file?.isFile())) return READ_ONCE;
  const policies = [...documents].map(([tenant, yaml]) => toPolicy(tenant, yaml));
  if (!policies.every((policy) => policy !== undefined)) return NOT_VALID;
  const options = {
    policies,
    prices: await readSimulationPrices(undefined),
    clientTimeoutMs: SDK_TIMEOUT_MS,
  };
  const replay = await replayLogs(paths, options);
  if (replay === undefined) return READ_ONCE;
  return { report: toReplayReport(replay, options), json: toReplayJson(replay, options) };
}

/** The policies, followed by the prediction as YAML comments wrapped to `columns`. */
function withPrediction(yaml: string, prediction: PrintedReport, columns: number): string {
  const lines = toText(prediction, { ...PLAIN, columns: columns - '# '.length })
    .trimEnd()
    .split('\n');
  return `${yaml}\n${lines.map((line) => `${`# ${line}`.trimEnd()}\n`).join('')}`;
}

/** Renders the suggestion as Markdown. `warnings` must not contain client-supplied text. */
function suggestionMarkdown(
  yaml: string,
  { headline, blocks }: PrintedReport,
  warnings: readonly string[],
): string {
  const doubts = warnings.length === 0 ? [] : [{ kind: 'list', title: 'Warnings', items: warnings } as const];
  const report = toMarkdown({ headline: `Suggested limits. ${headline}`, blocks: [...blocks, ...doubts] });
  if (yaml.length > MAX_YAML)
    return `${report}\nThe policies are too long for a comment: run \`flyball suggest\` to print them.\n`;
  // Agent names appear only in YAML comments, where they cannot end the code fence.
  return `${report}\n\`\`\`yaml\n${yaml}\`\`\`\n`;
}

function toPolicy(tenant: string, yaml: string): Policy | undefined {
  const [parsed] = parsePolicies([parse(yaml)]);
  // Use the namespace of the log, even if that name is not valid in a policy.
  return parsed?.kind === 'valid' ? { ...parsed.policy, namespace: tenant } : undefined;
}

function unpredicted(why: string): Prediction {
  return {
    report: { headline: 'Denials could not be predicted', blocks: [{ kind: 'text', text: why }] },
    json: null,
  };
}
