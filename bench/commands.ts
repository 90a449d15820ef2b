// What does each command cost on a usual input, and on ten times that?
//
// A command that reads a decision log is compared with a plain parse of that log, and any other with `node -e 0`.
// Run: make bench ONLY=commands; ROWS='suggest usage_focus_tenfold' selects rows

import {
  CHARGES_PER_USER,
  DEPLOYMENTS,
  HISTORY_DAYS,
  LOGGED_CALLS,
  POLICIES,
  toDecisionId,
  USERS,
  writeDeployments,
  writeHistory,
  writeLog,
  writePolicies,
} from './commands/inputs.ts';
import { type CommandRow, toRow } from './commands/measure.ts';
import { timeTop, timeWebUi } from './commands/servers.ts';
import { FLYBALL } from './peers/flyball.ts';
import { runRows } from './rows.ts';
import { timeCommand } from './timed-command.ts';

function flyball(words: string): CommandRow['run'] {
  return (env) => timeCommand([FLYBALL, ...words.split(' ')], env);
}

function countMatches(output: string, pattern: RegExp): number {
  return output.match(pattern)?.length ?? 0;
}

/** Whether the output has this count, with or without commas, followed by these words. */
function states(output: string, count: number, words: string): boolean {
  return new RegExp(`\\b${count} ${words}`).test(output.replaceAll(',', ''));
}

const ON_LOG = { reference: 'parse', prepare: writeLog } as const;
const ON_HISTORY = { reference: 'node', prepare: writeHistory } as const;
const ALL_USAGE = `usage --state state --since ${HISTORY_DAYS + 1}d`;

const ROWS: readonly CommandRow[] = [
  {
    ...ON_LOG,
    name: 'suggest',
    run: flyball('suggest log.jsonl'),
    isComplete: (output, scale) => states(output, LOGGED_CALLS * scale, 'calls'),
  },
  {
    ...ON_LOG,
    name: 'simulate',
    run: flyball('simulate policy.yaml --from log.jsonl'),
    isComplete: (output, scale) => states(output, LOGGED_CALLS * scale, 'calls'),
  },
  {
    ...ON_LOG,
    name: 'explain',
    run: (env, scale) =>
      flyball(`explain ${toDecisionId(LOGGED_CALLS * scale - 1)} --from log.jsonl`)(env, scale),
    isComplete: (output) => states(output, 600, 'output tokens'),
  },
  {
    ...ON_HISTORY,
    name: 'usage_summary',
    run: flyball('usage --state state'),
    isComplete: (output) => /^agent-11 .*\$[1-9]/m.test(output),
  },
  {
    ...ON_HISTORY,
    name: 'usage_by_user',
    run: flyball(`${ALL_USAGE} --by user`),
    isComplete: (output, scale) => countMatches(output, /^user-/gm) === USERS * scale,
  },
  {
    ...ON_HISTORY,
    name: 'usage_focus',
    goalMib: 300,
    run: flyball(`${ALL_USAGE} --focus`),
    isComplete: (output, scale) => countMatches(output, /^\d/gm) === CHARGES_PER_USER * USERS * scale,
  },
  {
    ...ON_HISTORY,
    name: 'web_ui',
    run: timeWebUi,
    isComplete: (output, scale) => JSON.parse(output).count === USERS * scale,
  },
  {
    name: 'top',
    reference: 'node',
    prepare: () => undefined,
    run: timeTop,
    isComplete: (output) => /user=user-\d+.*keys with lower usage/s.test(output),
  },
  {
    name: 'check',
    reference: 'node',
    prepare: writePolicies,
    run: flyball('check policies'),
    isComplete: (output, scale) => states(output, POLICIES * scale, 'policies'),
  },
  {
    name: 'inject',
    reference: 'node',
    prepare: writeDeployments,
    run: flyball(
      'inject -f deployments.yaml --sidecar-image flyball:1 --sidecar-control https://control.test:15590',
    ),
    isComplete: (output, scale) => countMatches(output, /image: flyball:1/g) === DEPLOYMENTS * scale,
  },
];

await runRows(ROWS.map(toRow));
