// Spends a budget in an agent's terminal UI, tops it up with only what the screen says, and continues the conversation.

import { toUsd } from '../../../core/call/usd.ts';
import { clientOfWord } from '../../../lib/agent-env/clients.ts';
import { sumUsage } from '../../../sidecar/observe/records/usage-totals.ts';
import type { TerminalAgent } from './agents.ts';
import { logOf, readLog } from './decision-log.ts';
import { type Session, startSession, submit } from './session.ts';
import { type TerminalWindow, toShellLine } from './tmux.ts';
import { lastQuestionOf, type Workstation } from './workstation.ts';

/** The budget, as a multiple of the cost of two questions. */
const BUDGET_FACTOR = 1.3;
const MAX_QUESTIONS = 9;

/**
 * The advice in the banner that follows a denial. The second contains the top-up command. If a parallel call ends after
 * the denial, the warning about its usage replaces that banner, and gives the same advice.
 */
const USE_CTRL_Z = /(?:denied a call|is used); Ctrl-Z to top up/;
const USE_COMMAND = /to allow more(?: during this run)?: (flyball budget add \S+ AMOUNT --pid \d+)/;

const ADDED_IN_BANNER = /^flyball: \S+ added \$2\.00/;
const ADDED_IN_STATUS_LINE = /^ +flyball: \S+ added \$2\.00.*\n +flyball: this run cost .* left/m;

export function ignoresCtrlZ({ command }: TerminalAgent): boolean {
  return clientOfWord(command[0])?.ignoresCtrlZ === true;
}

/** Rejects if the screen's advice does not work, or if the conversation does not continue. */
export async function playTopUp(workstation: Workstation): Promise<void> {
  const command = toShellLine(workstation.agent.command);
  const trial = await startSession(workstation, 'price', `flyball run --summary json -- ${command}`);
  await trial.ask();
  await trial.ask();
  const budget = toUsd(Math.ceil(BUDGET_FACTOR * sumUsage((await trial.quit())?.usage ?? []).spendMicros));
  // Only a shell with job control makes the run the leader of its process group, as it is for a person.
  const run = await startSession(
    workstation,
    'again',
    `set -m; flyball run --budget ${budget} --decision-log ${logOf(workstation, 'again')} -- ${command}`,
  );
  const [, add] = await askUntilDenied(
    workstation,
    run,
    ignoresCtrlZ(workstation.agent) ? USE_COMMAND : USE_CTRL_Z,
  );
  if (add === undefined) await addAtPrompt(run.window);
  else await addInOtherTerminal(workstation, run.window, add);
  // The confirmation reaches the top row, or the status line, only once the agent has the terminal again.
  await run.window.waitFor(workstation.agent.hasStatusLine ? ADDED_IN_STATUS_LINE : ADDED_IN_BANNER);
  await run.ask();
  const { exchanges } = workstation.internet.provider;
  const asked = exchanges.filter(({ conversation }) => lastQuestionOf(conversation) === 'again-1');
  if (!asked.some(({ conversation }) => JSON.stringify(conversation.entries).includes('question-spend-1')))
    throw new Error('the conversation was lost');
  await run.quit();
}

/** Resolves to the match of `banner`, once the budget has denied a call. */
async function askUntilDenied(
  workstation: Workstation,
  { window }: Session,
  banner: RegExp,
): Promise<RegExpExecArray> {
  for (let question = 1; question <= MAX_QUESTIONS; question++) {
    const id = `spend-${question}`;
    let advice: RegExpExecArray | null = null;
    await submit(window, `question-${id}`, async () => {
      const screen = await window.screen();
      const isDenied = readLog(workstation, 'again').some(({ reason }) => reason === 'BUDGET_EXHAUSTED');
      advice = isDenied ? banner.exec(screen) : null;
      return advice !== null || screen.includes(`reply-${id}`);
    });
    await workstation.internet.provider.meter.idle();
    if (advice !== null) return advice;
  }
  throw new Error(`the budget did not end:\n${await window.screen()}`);
}

async function addAtPrompt(window: TerminalWindow): Promise<void> {
  await window.press('C-z');
  const [, example = ''] = /such as: (2 \w+)/.exec(await window.waitFor(/to go to the shell\. *\n>/)) ?? [];
  await window.type(example);
  await window.press('Enter');
}

async function addInOtherTerminal(
  { open }: Workstation,
  window: TerminalWindow,
  command: string,
): Promise<void> {
  const other = await open(command.replace('AMOUNT', '2'));
  const shown = /confirmation code, it is (\w{5}-\w{5})/;
  await other.type(shown.exec(await window.waitFor(shown))?.[1] ?? '');
  await other.press('Enter');
}
