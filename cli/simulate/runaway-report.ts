// Converts the result of a runaway simulation to a report and to JSON.

import { dollarColumn, toDollars, type UsdFormat } from '../../core/call/dollars.ts';
import { METERED_UNITS } from '../../core/call/unit.ts';
import { toDuration } from '../../core/common/duration.ts';
import { DAY_MS } from '../../core/common/time-units.ts';
import type { Policy } from '../../core/policy/policy.ts';
import { GUESS_FIX, markGuess } from '../../core/prices/guess-words.ts';
import { toJudged } from '../../core/simulate/simulation-plan.ts';
import { unjudgedRules } from '../../core/simulate/unjudged-rules.ts';
import { counted, type PrintedReport, quoted, type ReportBlock, toCount } from '../terminal/report.ts';
import { shadowNotes, toName, unjudgedBlocks, unusedLimits } from './policy-notes.ts';
import {
  type Loop,
  type Runaway,
  type RunawayEvent,
  type RunawayTimeline,
  timeZoneOf,
} from './runaway-agent.ts';

/** The result of a runaway simulation. `courses` has at least one entry. */
export type RunawayResult = {
  readonly policies: readonly Policy[];
  readonly runaway: Runaway;
  readonly callMicros: number;
  /** The model whose price is used, if the simulated model has none. */
  readonly guessedFrom?: string | undefined;
  readonly courses: readonly RunawayTimeline[];
};

/** The labels of HORIZONS_MS. */
const HORIZONS = ['after an hour', 'after a day', 'after 30 days'];

const LOOPS: Readonly<Record<Loop, string>> = {
  repeats: 'If it receives the same tool result repeatedly, which `anomaly` detects',
  varies: 'If each of its calls is different, which `anomaly` does not detect',
};

export function toRunawayReport(played: RunawayResult): PrintedReport {
  const { policies, runaway, callMicros, courses } = played;
  const { model, inputTokens, outputTokens, callMs } = runaway;
  const worst = courses.reduce((a, b) => (costOf(b) > costOf(a) ? b : a));
  const tokens = `${toCount(inputTokens)} input and ${toCount(outputTokens)} output tokens`;
  const text =
    `The agent calls ${quoted(model)} endlessly, one call at a time: ${tokens}, ${toDuration(callMs)} and ${toCost(callMicros, played)} each.\n` +
    'When it is denied, it waits for the indicated retry delay and retries.';
  return {
    headline: `A runaway agent ${toVerdict(worst, played)}`,
    blocks: [
      { kind: 'text', text },
      ...courses.flatMap((course): ReportBlock[] => [
        ...(courses.length > 1
          ? [{ kind: 'text', text: `${LOOPS[course.loop]}, it ${toVerdict(course, played)}.` } as const]
          : []),
        tableOf(course, played),
      ]),
      ...unjudgedBlocks(unjudgedRules(policies, 'invented')),
      { kind: 'list', title: 'Notes', items: notesOf(played) },
    ],
  };
}

/** Converts a simulation to JSON. The fields are listed in docs/reference/files.md#json-of-simulate. */
export function toRunawayJson(played: RunawayResult): object {
  const { policies, runaway, callMicros, courses } = played;
  return {
    agent: { ...runaway, callMicros, ...(played.guessedFrom !== undefined && { priceGuessed: true }) },
    loops: courses.map(({ limits: _, ...course }) => course),
    notJudged: unjudgedRules(policies, 'invented'),
    notes: notesOf(played),
  };
}

function costOf({ spent }: RunawayTimeline): number {
  return spent.at(-1)?.costMicros ?? 0;
}

function toCost(micros: number, { guessedFrom }: RunawayResult, format: UsdFormat = toDollars): string {
  return markGuess(format(micros), guessedFrom === undefined ? 0 : micros);
}

function toVerdict(course: RunawayTimeline, played: RunawayResult): string {
  const { stopped, outlook } = course;
  const cost = toCost(costOf(course), played);
  if (stopped !== undefined) {
    const { afterMs, resumesAfterMs } = stopped;
    const when = afterMs === 0 ? 'at its first call' : `after ${toSpan(afterMs)}`;
    return resumesAfterMs === undefined
      ? `is stopped permanently ${when}, having spent ${cost}`
      : `is stopped ${when}, having spent ${cost}, and can continue after ${toSpan(resumesAfterMs)}`;
  }
  if (outlook !== undefined)
    return `costs ${cost} in 30 days, and at that rate is stopped after about ${toSpan(outlook.afterMs)} by ${toName(outlook)}`;
  return `${describeOutcome(course)}: it costs ${cost} in 30 days`;
}

function describeOutcome({ denied, held, changed }: RunawayTimeline): string {
  if (denied !== undefined) return 'is sometimes denied but never stopped permanently';
  if (held !== undefined) return 'is slowed but never stopped';
  return changed === undefined
    ? 'is never slowed or stopped'
    : 'has the cost of its calls reduced but is never stopped';
}

function tableOf(course: RunawayTimeline, played: RunawayResult): ReportBlock {
  const { runaway, callMicros } = played;
  const inCents = dollarColumn();
  const row = (what: string, moment: RunawayEvent | undefined): string[] =>
    moment === undefined
      ? [what, '', 'not in 30 days', '', '', '']
      : [
          what,
          toName(moment),
          toSpan(moment.afterMs),
          toCount(moment.calls),
          toCost(moment.costMicros, played, inCents),
          '',
        ];
  const unlimited = (afterMs: number): string =>
    toCost(Math.ceil(afterMs / runaway.callMs) * callMicros, played, inCents);
  return {
    kind: 'table',
    head: ['what', 'by', 'after', 'calls', 'cost', 'without a policy'],
    words: 2,
    isOwnText: true,
    rows: [
      ...(course.noticed ? [row('alert is sent', course.noticed)] : []),
      row('first held', course.held),
      ...(course.changed ? [row('cheaper model or truncated', course.changed)] : []),
      row('first denied', course.denied),
      row('stopped', course.stopped),
      ...course.spent.map(({ afterMs, calls, costMicros }, at) => [
        HORIZONS[at] ?? '',
        '',
        '',
        toCount(calls),
        toCost(costMicros, played, inCents),
        unlimited(afterMs),
      ]),
    ],
  };
}

function notesOf({ policies, runaway, guessedFrom, courses }: RunawayResult): string[] {
  const judged = policies.map(toJudged);
  const unused = unusedLimits(judged, courses[0]?.limits ?? []);
  const isStrict = judged.some(({ limits }) =>
    limits.some(({ unit, reserve }) => reserve === 'Strict' && METERED_UNITS.has(unit)),
  );
  return [
    ...(guessedFrom === undefined
      ? []
      : [
          `The price of ${quoted(runaway.model)} is a guess (~), based on ${quoted(guessedFrom)}: ${GUESS_FIX}.`,
        ]),
    ...(unused.length === 0
      ? []
      : [
          `Not counted by ${unused.slice(0, 3).join(', ')}${unused.length > 3 ? ` and ${counted(unused.length - 3, 'more limit')}` : ''}. The agent calls one model (--model) and no tools.`,
        ]),
    ...(courses[0]?.stopped?.calls === 0
      ? [
          "None of the agent's calls are allowed. A smaller call or another model might be: try --input-tokens or --model.",
        ]
      : []),
    ...(policies.some(({ customParts }) => customParts)
      ? ['The agent has no labels, claims or tags: limits and overrides treat each as `unknown`.']
      : []),
    ...shadowNotes(policies),
    ...(isStrict
      ? [
          "The agent does not set `max_tokens`: under `Strict`, each call reserves its model's maximum output.",
        ]
      : []),
    `The simulation starts on Monday, 1 January, at midnight in ${quoted(timeZoneOf(policies))}, with all limits unspent and no other agents.`,
    'The agent uses one session and one user. An agent that starts new ones, or pauses for `resetAfterIdle`, gets a fresh allowance under those limits.',
    'Configure the agent with --model, --input-tokens, --output-tokens and --call-time.',
  ];
}

function toSpan(ms: number): string {
  return ms < 2 * DAY_MS ? toDuration(ms) : `${Math.round((10 * ms) / DAY_MS) / 10} days`;
}
