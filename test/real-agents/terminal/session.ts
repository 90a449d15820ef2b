// One use of an agent's terminal UI, with or without `flyball run`.

import type { LeftoverProcess } from '../../../cli/run/observe/leftover-processes.ts';
import type { Coverage } from '../../../cli/run/output/coverage.ts';
import type { UsageRow } from '../../../sidecar/observe/records/usage-totals.ts';
import { type Condition, type TerminalWindow, toShellLine, waitUntil } from './tmux.ts';
import { lastQuestionOf, type Workstation } from './workstation.ts';

/** The output of `--summary json`. */
export type RunSummary = Coverage & {
  readonly exitCode: number;
  readonly usage: readonly UsageRow[];
  readonly leftoverProcesses: readonly LeftoverProcess[];
};

export type Session = {
  readonly window: TerminalWindow;
  /** Submits the next question, and waits until the screen shows the model's reply. */
  ask(): Promise<void>;
  /** Ends the agent, and resolves to the JSON summary on the screen; undefined if there is none. */
  quit(): Promise<RunSummary | undefined>;
};

/** What the terminal shows after the command has ended. */
const ENDED = 'the command has ended';

/** Matches a screen without the hint that agents show during a turn, when they would queue a command. */
export const IDLE = /^(?!.*\besc +(?:to )?(?:interrupt|cancel|stop))/is;

/** How long to wait for the effect of keys before pressing them again. */
const REPEAT_MS = 2_000;

/** Runs a shell line in a new terminal, and resolves to the screen once it has ended. */
export async function runLine({ open }: Workstation, line: string): Promise<string> {
  return (await open(`${line}; echo ${ENDED}`)).waitFor(ENDED);
}

/**
 * Starts `command`, as words or as a shell line, in a new terminal, and waits for the agent's prompt. `name`, in
 * lower-case letters, marks its questions. If `command` is a shell, `typed` is the line that starts the agent.
 */
export async function startSession(
  { agent, internet: { provider }, open }: Workstation,
  name: string,
  command: readonly string[] | string,
  typed?: string,
): Promise<Session> {
  const window = await open(`${typeof command === 'string' ? command : toShellLine(command)}; echo ${ENDED}`);
  if (typed !== undefined) {
    await window.waitFor(/[#$%>] *$/m);
    await window.type(typed);
    await window.press('Enter');
  }
  await window.waitFor(agent.ready);
  let questions = 0;
  return {
    window,
    ask: async () => {
      const id = `${name}-${++questions}`;
      await submit(window, `question-${id}`, () =>
        provider.exchanges.some(({ conversation }) => lastQuestionOf(conversation) === id),
      );
      await window.waitFor(`reply-${id}`);
      await window.waitFor(IDLE);
    },
    quit: async () => {
      await provider.meter.idle();
      await submit(window, agent.quit, async () => (await window.screen()).includes(ENDED));
      const [summary] = /\{"exitCode".*\}/.exec(await window.screen()) ?? [];
      return summary === undefined ? undefined : JSON.parse(summary);
    },
  };
}

/**
 * Types a line into an agent's prompt, and presses Enter until `hasEffect`. Like a person, it repeats either if nothing
 * happens: agents drop keys while they start, and treat an Enter that closely follows other keys as part of a paste.
 */
export async function submit(window: TerminalWindow, line: string, hasEffect: Condition): Promise<void> {
  const describe = async () =>
    `the effect of "${line}" on this screen:\n${(await window.screen()).trimEnd()}`;
  const retype = () => window.press('C-u').then(() => window.type(line));
  await repeatUntil(retype, async () => (await window.screen()).includes(line), describe);
  await repeatUntil(() => window.press('Enter'), hasEffect, describe);
}

async function repeatUntil(
  act: () => Promise<void>,
  isMet: Condition,
  describe: () => Promise<string>,
): Promise<void> {
  await act();
  let actedMs = performance.now();
  await waitUntil(async () => {
    if (await isMet()) return true;
    if (performance.now() - actedMs < REPEAT_MS) return false;
    await act();
    actedMs = performance.now();
    return false;
  }, describe);
}
