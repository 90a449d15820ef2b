// One use of an agent's terminal UI, with or without `flyball run`.

import type { Coverage } from '../../../cli/run/summary/coverage.ts';
import type { UsageRow } from '../../../sidecar/observe/records/usage-totals.ts';
import { type TerminalWindow, toShellLine, waitUntil } from './tmux.ts';
import { lastQuestionOf, type Workstation } from './workstation.ts';

/** The output of `--summary json`. */
export type RunSummary = Coverage & { readonly exitCode: number; readonly usage: readonly UsageRow[] };

export type Session = {
  readonly name: string;
  readonly window: TerminalWindow;
  /** Submits the next question, and waits until the screen shows the model's reply. */
  ask(): Promise<void>;
  /** Ends the agent, and resolves to the JSON summary on the screen; undefined if there is none. */
  quit(): Promise<RunSummary | undefined>;
};

/** What the terminal shows after the command has ended. */
const ENDED = 'the command has ended';

/** How long to wait for the effect of Enter before pressing it again. */
const ENTER_AGAIN_MS = 2_000;

/** Runs a shell line in a new terminal, and resolves to the screen once it has ended. */
export async function runLine({ open }: Workstation, line: string): Promise<string> {
  return (await open(`${line}; echo ${ENDED}`)).waitFor(ENDED);
}

/** Starts `command` in a new terminal, and waits for the agent's prompt. `name`, in lower-case letters, marks its questions. */
export async function startSession(
  { agent, internet: { provider }, open }: Workstation,
  name: string,
  command: readonly string[],
): Promise<Session> {
  const window = await open(`${toShellLine(command)}; echo ${ENDED}`);
  await window.waitFor(agent.ready);
  let questions = 0;
  return {
    name,
    window,
    ask: async () => {
      const id = `${name}-${++questions}`;
      await submit(window, `question-${id}`, () =>
        provider.exchanges.some(({ conversation }) => lastQuestionOf(conversation) === id),
      );
      await window.waitFor(`reply-${id}`);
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
 * Types a line into an agent's prompt, and presses Enter until `hasEffect`. One press may not be enough, because agents
 * treat an Enter that closely follows other keys as part of a paste.
 */
export async function submit(
  window: TerminalWindow,
  line: string,
  hasEffect: () => boolean | Promise<boolean>,
): Promise<void> {
  await window.type(line);
  await window.waitFor(line);
  let pressedMs = Number.NEGATIVE_INFINITY;
  const pressUntilEffect = async (): Promise<boolean> => {
    if (await hasEffect()) return true;
    if (performance.now() - pressedMs < ENTER_AGAIN_MS) return false;
    pressedMs = performance.now();
    await window.press('Enter');
    return false;
  };
  await waitUntil(
    pressUntilEffect,
    async () => `the effect of "${line}" on this screen:\n${(await window.screen()).trimEnd()}`,
  );
}
