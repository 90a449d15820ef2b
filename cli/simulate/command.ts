// `flyball simulate POLICY`: shows what policies would do to the calls of a log, or to a runaway agent.

import type { Policy } from '../../core/policy/policy.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { boolean, count, duration, string } from '../../lib/runtime/setting-parsers.ts';
import type { Prices } from '../../sidecar/protocol/meter/prices.ts';
import { SIDECAR_SETTINGS } from '../../sidecar/settings/settings.ts';
import { type Command, EXIT, type Invocation } from '../command/command.ts';
import { outStyle } from '../command/output-style.ts';
import { describeProblems } from '../policy/load-words.ts';
import { readPolicyFiles } from '../policy/policy-directory.ts';
import { type PrintedReport, quoted, toMarkdown, toText } from '../terminal/report.ts';
import { SDK_TIMEOUT_MS } from './client-holds.ts';
import { replayLogs } from './log-replay.ts';
import { toReplayJson, toReplayReport } from './replay-report.ts';
import { simulateRunaway, toRunawayCall } from './runaway-agent.ts';
import { toRunawayJson, toRunawayReport } from './runaway-report.ts';
import { readSimulationPrices } from './simulation-prices.ts';

const TABLE = {
  from: {
    flag: '--from',
    parser: string('LOG'),
    doc: 'A decision log written by run or serve with --decision-log. May be followed by rotated files, or one file per sidecar.',
  },
  runaway: {
    flag: '--runaway',
    parser: boolean(),
    default: 'false',
    doc: 'Simulate an agent that loops for 30 days, instead of reading a log.',
  },
  json: { flag: '--json', parser: boolean(), default: 'false', doc: 'Print JSON, with all rows.' },
  markdown: {
    flag: '--markdown',
    parser: boolean(),
    default: 'false',
    doc: 'Print Markdown for a pull request comment.',
  },
  clientTimeoutMs: {
    flag: '--client-timeout',
    parser: duration(),
    default: `${SDK_TIMEOUT_MS / 60_000}m`,
    doc: 'The timeout that model clients declare. A call is held for a quarter of it, at most 60 s. 0s means no declared timeout: calls are held for 2 s.',
  },
  prices: SIDECAR_SETTINGS.prices,
  model: {
    flag: '--model',
    parser: string('MODEL'),
    default: 'claude-sonnet-4-5',
    doc: 'With --runaway: the model to call.',
  },
  inputTokens: {
    flag: '--input-tokens',
    parser: count(1, 10_000_000),
    default: '50000',
    doc: 'With --runaway: uncached input tokens per call.',
  },
  outputTokens: {
    flag: '--output-tokens',
    parser: count(1, 1_000_000),
    default: '1000',
    doc: 'With --runaway: output tokens per call.',
  },
  callMs: {
    flag: '--call-time',
    parser: duration(1_000, 3_600_000),
    default: '15s',
    doc: 'With --runaway: how long each call takes.',
  },
} as const;

const RUNAWAY_SETTINGS = ['model', 'inputTokens', 'outputTokens', 'callMs'] as const;

type Settings = Invocation<typeof TABLE>['settings'];

type Result = { readonly report: PrintedReport; readonly json: object } | { readonly problem: string };

/**
 * The `simulate` command. It exits with 0 even if calls would be denied, and with 1 if there is nothing to simulate.
 */
export const simulate: Command<typeof TABLE> = {
  name: 'simulate',
  summary: 'test a policy on logged calls or a simulated runaway agent',
  group: 'policies',
  exitCodes: { 1: 'a policy is invalid, or there is nothing to simulate' },
  usage: [
    'simulate POLICY --from LOG... [--json | --markdown]',
    'simulate POLICY --runaway [--model MODEL] [--json | --markdown]',
  ],
  description:
    'POLICY is a policy file or folder; Shadow policies are treated as enforced. No calls are sent, and no budget is spent.\n' +
    '--from replays the calls in decision logs at their original times, and reports who would have been held or denied, and by which\n' +
    'limit. Logs contain no prompts or tool arguments; rules that need them are listed as not evaluated.\n' +
    '--runaway simulates an agent that calls a model endlessly, and reports when it is held, denied and stopped, and what it costs.',
  examples: [
    ['flyball simulate policies/ --from decisions.jsonl*', 'a log and its rotated files'],
    ['flyball simulate policy.yaml --runaway', 'what one looping agent costs'],
    [
      'flyball simulate policies/ --from week.jsonl --markdown | gh pr comment -F -',
      'comment on a pull request',
    ],
  ],
  table: TABLE,
  positionals: { required: 'POLICY', hint: () => 'For example: flyball simulate policy.yaml --runaway' },
  run: async (invocation) => {
    const { settings, words, terminal, fail } = invocation;
    const problem = usageProblem(invocation);
    if (problem !== undefined) return fail(problem, EXIT.usage);
    const [path = '', ...moreLogs] = words;
    const load = await readPolicyFiles(path);
    if (load.kind === 'broken') {
      terminal.err(describeProblems(load));
      return EXIT.problems;
    }
    let result: Result;
    try {
      const prices = await readSimulationPrices(settings.prices, terminal.env);
      result =
        settings.from === undefined
          ? runRunawaySimulation(load.policies, settings, prices)
          : await simulateFromLogs([...settings.from.split(','), ...moreLogs], {
              ...settings,
              policies: load.policies,
              prices,
            });
    } catch (error) {
      if (!(error instanceof Problem)) throw error;
      return fail(error.message, EXIT.failed);
    }
    if ('problem' in result) return fail(result.problem, EXIT.problems);
    if (settings.json)
      terminal.out(`${JSON.stringify(result.json, (_, value: unknown) => value ?? null, 2)}\n`);
    else
      terminal.out(settings.markdown ? toMarkdown(result.report) : toText(result.report, outStyle(terminal)));
    return EXIT.ok;
  },
};

function usageProblem({ settings, words, given }: Invocation<typeof TABLE>): string | undefined {
  const { from, runaway, json, markdown } = settings;
  if (runaway === (from !== undefined)) return 'specify either --from LOG or --runaway';
  if (json && markdown) return '--json cannot be combined with --markdown';
  if (runaway) return words.length > 1 ? 'specify one POLICY: a file or a folder' : undefined;
  const misplaced = RUNAWAY_SETTINGS.find((name) => given.has(name));
  return misplaced && `${TABLE[misplaced].flag} requires --runaway, and cannot be combined with --from`;
}

async function simulateFromLogs(
  paths: readonly string[],
  options: Parameters<typeof replayLogs>[1],
): Promise<Result> {
  const replay = await replayLogs(paths, options);
  if (replay !== undefined)
    return { report: toReplayReport(replay, options), json: toReplayJson(replay, options) };
  return {
    problem: `no allowed calls found in ${paths.join(', ')}; specify a file written by --decision-log while an agent was running`,
  };
}

function runRunawaySimulation(policies: readonly Policy[], settings: Settings, prices: Prices): Result {
  const { model, inputTokens, outputTokens, callMs, clientTimeoutMs } = settings;
  const price = prices.of(model);
  if (price === undefined)
    return {
      problem: `the model ${quoted(model)} has no price; choose a model listed by flyball prices, or set its price with --prices`,
    };
  const runaway = { model, inputTokens, outputTokens, callMs, clientTimeoutMs };
  const callMicros = toRunawayCall(runaway, prices).use.costMicros;
  const courses = simulateRunaway(policies, runaway, prices);
  const played = { policies, runaway, callMicros, guessedFrom: price.guessedFrom, courses };
  return { report: toRunawayReport(played), json: toRunawayJson(played) };
}
