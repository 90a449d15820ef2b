// Uses an agent's terminal UI with and without `flyball run` in one home, and compares each run with the mock's meter.

import type { TerminalSituation } from '../../../scripts/reference/clients.ts';
import { countedIn, servedBy } from '../capture/trial.ts';
import type { TerminalAgent } from './agents.ts';
import { type RunSummary, runLine, type Session, startSession } from './session.ts';
import { lastQuestionOf, startWorkstation, type Workstation } from './workstation.ts';

/** The failures in each situation. A list is empty on success. */
export type TerminalFailures = Readonly<Record<TerminalSituation, readonly string[]>>;

/** Plays one situation, and resolves to the summary of each run, by the name of its session. */
type Step = (workstation: Workstation) => Promise<Runs>;
type Runs = Readonly<Record<string, RunSummary | undefined>>;

const RUN = ['flyball', 'run', '--budget', '100', '--require-governed', '--summary', 'json', '--'];

/** They share one home, in this order. The first starts without a background server, and the second leaves one. */
const STEPS: Readonly<Record<TerminalSituation, Step>> = {
  runFirst: async (workstation) => {
    const run = await startRun(workstation, 'first');
    await run.ask();
    const beside = await startSession(workstation, 'beside', workstation.agent.command);
    await beside.ask();
    const first = await run.quit();
    await beside.ask();
    await beside.quit();
    return { first };
  },
  before: async (workstation) => {
    const { startServer } = workstation.agent;
    if (startServer !== undefined) await runLine(workstation, startServer);
    return usePlain(workstation, 'before');
  },
  run: async (workstation) => {
    const run = await startRun(workstation, 'run');
    await run.ask();
    await run.ask();
    return { run: await run.quit() };
  },
  after: (workstation) => usePlain(workstation, 'after'),
  twoRuns: async (workstation) => {
    const [left, right] = [await startRun(workstation, 'left'), await startRun(workstation, 'right')];
    await Promise.all([left.ask(), right.ask()]);
    const ofLeft = await left.quit();
    await right.ask();
    return { left: ofLeft, right: await right.quit() };
  },
};

/** Must run in the namespace of test/cli/capture/namespace.ts, one agent at a time. */
export async function tryTerminal(agent: TerminalAgent, installed: string): Promise<TerminalFailures> {
  const workstation = await startWorkstation(agent, installed);
  const play = (step: Step) => judge(workstation, step).catch((error: Error) => [error.message]);
  try {
    return {
      runFirst: await play(STEPS.runFirst),
      before: await play(STEPS.before),
      run: await play(STEPS.run),
      after: await play(STEPS.after),
      twoRuns: await play(STEPS.twoRuns),
    };
  } finally {
    await workstation.close();
  }
}

function startRun(workstation: Workstation, name: string): Promise<Session> {
  return startSession(workstation, name, [...RUN, ...workstation.agent.command]);
}

async function usePlain(workstation: Workstation, name: string): Promise<Runs> {
  const session = await startSession(workstation, name, workstation.agent.command);
  await session.ask();
  await session.quit();
  return {};
}

/**
 * A call belongs to the session whose question it contains. Some calls contain none, such as those that warm up a
 * connection, so a run may count those too. Without any other session, the runs must count exactly what the meter did.
 */
async function judge(workstation: Workstation, step: Step): Promise<readonly string[]> {
  const { provider } = workstation.internet;
  const before = servedBy(workstation.internet);
  const runs = await step(workstation);
  const after = servedBy(workstation.internet);
  const owners = provider.exchanges
    .slice(before.calls)
    .map(({ conversation }) => lastQuestionOf(conversation)?.split('-')[0]);
  const callsOf = (name: string | undefined): number => owners.filter((owner) => owner === name).length;
  const failures = Object.entries(runs).flatMap(([name, summary]) => {
    if (summary === undefined) return [`run "${name}" printed no summary`];
    const { calls } = countedIn(summary.usage);
    const isCounted = calls >= callsOf(name) && calls <= callsOf(name) + callsOf(undefined);
    return [
      ...(isCounted
        ? []
        : [`run "${name}" counted ${calls} calls, and its conversation made ${callsOf(name)}`]),
      ...(summary.exitCode === 0 ? [] : [`run "${name}" exited with ${summary.exitCode}`]),
    ];
  });
  if (!owners.every((owner) => owner === undefined || owner in runs)) return failures;
  const counted = JSON.stringify(countedIn(Object.values(runs).flatMap((summary) => summary?.usage ?? [])));
  const served = JSON.stringify({
    calls: after.calls - before.calls,
    input: after.input - before.input,
    output: after.output - before.output,
  });
  return counted === served ? failures : [...failures, `counted ${counted}, served ${served}`];
}
