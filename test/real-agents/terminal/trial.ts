// Uses an agent's terminal UI with and without `flyball run` in one home, and compares each run with the mock's meter.

import { clientOfWord } from '../../../lib/agent-env/clients.ts';
import type { TerminalSituation } from '../../../scripts/reference/clients.ts';
import type { UsageRow } from '../../../sidecar/observe/records/usage-totals.ts';
import { PUBLIC_ADDRESS, UNLISTED_ADDRESS } from '../../cli/capture/internet.ts';
import { type Counts, countedIn, servedBy } from '../capture/trial.ts';
import type { TerminalAgent } from './agents.ts';
import { logOf, readLog } from './decision-log.ts';
import { findUnknownExemptions } from './exemptions.ts';
import { type CeilingOptions, playPlanCeiling } from './plan-ceiling.ts';
import { type RunSummary, runLine, type Session, startSession } from './session.ts';
import { SIGN_INS } from './subscriptions.ts';
import { toShellLine } from './tmux.ts';
import { ignoresCtrlZ, playTopUp } from './top-up.ts';
import { lastQuestionOf, startWorkstation, type Workstation } from './workstation.ts';

/** `failures` is empty on success. */
export type TerminalOutcome = {
  readonly cells: Readonly<Partial<Record<TerminalSituation, string>>>;
  readonly failures: readonly string[];
};

/** The summary of each run, by the name of its session. */
type Runs = Readonly<Record<string, RunSummary | undefined>>;

type Step = {
  readonly situation: TerminalSituation;
  /** The cell of the table if the step succeeds. */
  readonly success: string | ((agent: TerminalAgent) => string);
  /** Whether the agent has what the step needs. By default, it has. */
  readonly applies?: (agent: TerminalAgent) => boolean;
  /** Rejects if the agent does not respond, or does something that it must not. */
  play(workstation: Workstation): Promise<Runs>;
};

const RUN = 'flyball run --budget 100 --summary json';

/** They share one home, in this order. The first starts without a background server, and the second leaves one. */
const STEPS: readonly Step[] = [
  {
    situation: 'runFirst',
    success: 'only the run is counted',
    play: async (workstation) => {
      const run = await startRun(workstation, 'first');
      await run.ask();
      const beside = await startSession(workstation, 'beside', workstation.agent.command);
      await beside.ask();
      const first = await run.quit();
      await beside.ask();
      await beside.quit();
      return { first };
    },
  },
  {
    situation: 'before',
    success: 'works',
    play: async (workstation) => {
      const { startServer } = workstation.agent;
      if (startServer !== undefined) await expectExit(workstation, startServer, 'success');
      return usePlain(workstation, 'before');
    },
  },
  {
    situation: 'run',
    success: 'counted',
    play: async (workstation) => {
      const run = await startRun(workstation, 'run');
      await run.ask();
      for (const key of workstation.agent.toServer ?? []) await run.window.press(key);
      await run.ask();
      return { run: await run.quit() };
    },
  },
  {
    situation: 'otherStarts',
    success: 'counted',
    applies: ({ otherStarts }) => otherStarts !== undefined,
    play: async (workstation) => {
      const runs: Record<string, RunSummary | undefined> = {};
      for (const [at, line] of (workstation.agent.otherStarts ?? []).entries()) {
        const name = `other${'abcdefgh'[at]}`;
        // A shell hides the agent from the run, which then would not choose this mode.
        const run = await startRun(workstation, name, `--capture all -- ${line}`);
        await run.ask();
        runs[name] = await run.quit();
      }
      return runs;
    },
  },
  {
    situation: 'needServer',
    success: 'refused',
    applies: ({ needServer }) => needServer !== undefined,
    play: async (workstation) => {
      for (const line of workstation.agent.needServer ?? [])
        await expectExit(workstation, `${RUN} -- ${line}`, 'failure');
      return {};
    },
  },
  {
    situation: 'topUp',
    success: (agent) => (ignoresCtrlZ(agent) ? 'topped up in another terminal' : 'topped up with Ctrl-Z'),
    play: (workstation) => playTopUp(workstation).then(() => ({})),
  },
  { situation: 'after', success: 'works', play: (workstation) => usePlain(workstation, 'after') },
  {
    situation: 'twoRuns',
    success: 'each counts its own',
    play: async (workstation) => {
      const [left, right] = [await startRun(workstation, 'left'), await startRun(workstation, 'right')];
      await Promise.all([left.ask(), right.ask()]);
      const ofLeft = await left.quit();
      await right.ask();
      return { left: ofLeft, right: await right.quit() };
    },
  },
];

/** Must run in the namespace of test/cli/capture/namespace.ts, one agent at a time. */
export async function tryTerminal(agent: TerminalAgent, options: CeilingOptions): Promise<TerminalOutcome> {
  const outcome = await playSteps(agent, options.installed);
  const signIns = SIGN_INS[agent.name];
  if (signIns === undefined || outcome.failures.length > 0) return outcome;
  const failures: string[] = [];
  for (const signIn of signIns)
    await playPlanCeiling(agent, signIn, options).catch((error: Error) => failures.push(error.message));
  const success = options.awaitsReset ? 'stops until the reset' : 'stops';
  return { cells: { ...outcome.cells, planCeiling: failures.length > 0 ? 'FAILED' : success }, failures };
}

/** Stops at the first situation that fails, because that may leave the home broken. */
async function playSteps(agent: TerminalAgent, installed: string): Promise<TerminalOutcome> {
  const workstation = await startWorkstation(agent, installed);
  const cells: Partial<Record<TerminalSituation, string>> = {};
  let failures: readonly string[] = [];
  for (const { situation, success, applies, play } of STEPS) {
    const skipped = agent.impossible?.[situation] ?? (applies?.(agent) === false ? '-' : undefined);
    const before = servedBy(workstation.internet);
    if (skipped === undefined)
      failures = await play(workstation).then(
        (runs) => judge(workstation, runs, before),
        (error: Error) => [error.message],
      );
    cells[situation] = skipped ?? (failures.length > 0 ? 'FAILED' : toCell(success, agent));
    if (failures.length > 0) break;
  }
  if (failures.length === 0) failures = await findUnknownExemptions(workstation);
  await workstation.close();
  return { cells, failures };
}

function toCell(success: Step['success'], agent: TerminalAgent): string {
  return typeof success === 'string' ? success : success(agent);
}

function startRun(
  workstation: Workstation,
  name: string,
  args = `-- ${toShellLine(workstation.agent.command)}`,
): Promise<Session> {
  return startSession(workstation, name, `${RUN} --decision-log ${logOf(workstation, name)} ${args}`);
}

async function usePlain(workstation: Workstation, name: string): Promise<Runs> {
  const session = await startSession(workstation, name, workstation.agent.command);
  await session.ask();
  await session.quit();
  return {};
}

async function expectExit(
  workstation: Workstation,
  line: string,
  expected: 'success' | 'failure',
): Promise<void> {
  const screen = await runLine(workstation, `${line} && echo exit: success || echo exit: failure`);
  if (!screen.includes(`exit: ${expected}`))
    throw new Error(`expected ${expected} of ${line}:\n${screen.trimEnd()}`);
}

/**
 * A call belongs to the session whose question it contains. Some calls contain none, such as those that warm up a
 * connection, so a run may count those too. Without any other session, the runs must count what the meter did.
 */
function judge(workstation: Workstation, runs: Runs, before: Counts): readonly string[] {
  const { agent, internet } = workstation;
  const owners = internet.provider.exchanges
    .slice(before.calls)
    .map(({ conversation }) => lastQuestionOf(conversation)?.split('-')[0]);
  const callsOf = (name: string | undefined): number => owners.filter((owner) => owner === name).length;
  const failures = Object.entries(runs).flatMap(([name, run]) =>
    (run === undefined
      ? ['printed no summary']
      : [
          ...judgeRun(run, callsOf(name), callsOf(undefined) + unsentCallsOf(workstation, name)),
          ...judgeHosts(run, agent),
        ]
    ).map((failure) => `run "${name}" ${failure}`),
  );
  if (Object.keys(runs).length === 0 || !owners.every((owner) => owner === undefined || owner in runs))
    return failures;
  const { calls, input, output } = servedBy(internet);
  const served = { calls: calls - before.calls, input: input - before.input, output: output - before.output };
  const unsentCalls = Object.keys(runs).reduce((sum, name) => sum + unsentCallsOf(workstation, name), 0);
  return [...failures, ...judgeTotals(runs, served, unsentCalls)];
}

function judgeRun(run: RunSummary, ownCalls: number, maxOtherCalls: number): readonly string[] {
  const { calls } = countedIn(run.usage);
  const isCounted = calls >= ownCalls && calls <= ownCalls + maxOtherCalls + cutCallsIn(run.usage);
  return [
    ...(isCounted ? [] : [`counted ${calls} calls, and its conversation made ${ownCalls}`]),
    ...(run.exitCode === 0 ? [] : [`exited with ${run.exitCode}`]),
    ...run.leftoverProcesses.map(({ name }) => `left ${name} running`),
  ];
}

function judgeHosts(
  { bypasses, otherHosts }: RunSummary,
  { command: [word] }: TerminalAgent,
): readonly string[] {
  // Providers also receive telemetry, so only the meter can tell whether a direct connection was a model call.
  const known = [PUBLIC_ADDRESS, UNLISTED_ADDRESS, ...(clientOfWord(word)?.ownHosts ?? [])];
  return [
    ...bypasses.flatMap(({ host, hint }) =>
      host === PUBLIC_ADDRESS ? [] : `saw a bypass at ${host}: ${hint}`,
    ),
    ...otherHosts.flatMap(({ host }) =>
      known.includes(host) ? [] : `contacted ${host}, which is not in own-hosts.ts`,
    ),
  ];
}

function judgeTotals(runs: Runs, served: Counts, unsentCalls: number): readonly string[] {
  const usage = Object.values(runs).flatMap((run) => run?.usage ?? []);
  const [counted, cutCalls] = [countedIn(usage), cutCallsIn(usage)];
  const maxCalls = served.calls + cutCalls + unsentCalls;
  const areTokensRight = cutCalls > 0 || (counted.input === served.input && counted.output === served.output);
  const isRight = areTokensRight && counted.calls >= served.calls && counted.calls <= maxCalls;
  return isRight ? [] : [`counted ${JSON.stringify(counted)}, served ${JSON.stringify(served)}`];
}

/**
 * An agent that quits abandons its side calls, such as the one for a title. Such a call may not have reached the mock,
 * and its tokens are estimated.
 */
function cutCallsIn(usage: readonly UsageRow[]): number {
  return usage.reduce((sum, { estimatedCalls = 0 }) => sum + estimatedCalls, 0);
}

/** An agent can quit after a side call is allowed and before it is sent. Its run then counts a call without tokens. */
function unsentCallsOf(workstation: Workstation, name: string): number {
  return readLog(workstation, name)
    .filter((line) => line.event === 'settle')
    .filter((line) => line.outcome === 'aborted' && line.status === 0 && line.inputTokens === 0).length;
}
