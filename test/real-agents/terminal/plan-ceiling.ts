// Uses an agent on a subscription until `--plan-ceiling` stops it, and compares Flyball's figure with the agent's own.

import { globSync, readFileSync } from 'node:fs';
import { claudeWindow, codexWindow } from '../../sidecar/protocol/subscriptions/headers.ts';
import type { TerminalAgent } from './agents.ts';
import { IDLE, runLine, type Session, startSession, submit } from './session.ts';
import type { SignIn } from './subscriptions.ts';
import { toShellLine, waitUntil } from './tmux.ts';
import { startWorkstation, type Workstation } from './workstation.ts';

const RUN = 'flyball run --plan-ceiling 70 --summary json';

/** Seconds until a reset. Even the near one is too far for a hold or a retry. */
const NEAR = 90;
const FAR = 4 * 3_600;

/** With the conversation's model, an agent may also request a title, or warm up a connection. */
const MAX_DENIALS_OF_QUESTION = 3;

/** opencode retries five times if the wait in a denial happens to contain a number such as 500. */
const MAX_DENIALS_OF_OPENCODE = 6;

/** The 5-hour window, as the mock reports it. */
type MockWindow = { percent: number; resetSeconds: number };

type Trial = { readonly workstation: Workstation; readonly signIn: SignIn; readonly window: MockWindow };

export type CeilingOptions = {
  /** The folder of the agents. */
  readonly installed: string;
  /** Whether the agent must also continue after a reset, which takes 90 s. */
  readonly awaitsReset: boolean;
};

/** Starts its own workstation. Rejects unless the agent stops at the ceiling, shows why, and does not keep retrying. */
export async function playPlanCeiling(
  agent: TerminalAgent,
  signIn: SignIn,
  { installed, awaitsReset }: CeilingOptions,
): Promise<void> {
  const window = toWindow(40.46, FAR);
  const weekly = toWindow(20, 10 * FAR);
  const workstation = await startWorkstation(
    { ...agent, env: {}, ...signIn, files: { ...agent.files, ...signIn.files } },
    installed,
    { behaviour: () => ({ headers: toHeaders(signIn, window, weekly) }) },
  );
  workstation.internet.sockets.refuses = signIn.refusesSockets === true;
  try {
    await playSession({ workstation, signIn, window }, awaitsReset);
    if (signIn.headless !== undefined) await playHeadless(workstation, signIn.headless);
  } finally {
    await workstation.close();
  }
}

async function playSession({ workstation, signIn, window }: Trial, awaitsReset: boolean): Promise<void> {
  const run = await startSession(workstation, 'plan', `${RUN} -- ${toShellLine(workstation.agent.command)}`);
  await run.ask();
  if (signIn.readings !== undefined) await compareFigures(workstation, signIn.readings);
  if (awaitsReset) {
    Object.assign(window, toWindow(70, NEAR));
    await askUntilDenied(window, run, 'near');
    await waitUntil(
      () => Date.now() > window.resetSeconds * 1_000,
      () => 'the reset',
    );
    Object.assign(window, toWindow(1, FAR));
    await run.ask();
  }
  window.percent = 72.5;
  await askUntilDenied(window, run, 'far');
  const summary = await run.quit();
  if (summary === undefined) throw new Error('the run printed no summary');
  const denials = summary.usage.reduce((a, b) => (b.inputTokens > a.inputTokens ? b : a)).refused;
  const perQuestion =
    workstation.agent.name === 'opencode' ? MAX_DENIALS_OF_OPENCODE : MAX_DENIALS_OF_QUESTION;
  if (denials > perQuestion * (awaitsReset ? 2 : 1))
    throw new Error(`the agent retried: ${denials} calls were denied`);
  if (summary.usage.some((row) => row.callsWithoutPlanReading)) throw new Error('a call brought no reading');
  if (!signIn.sendsTokenAsKey && !summary.usage.some((row) => row.subscriptionMicros))
    throw new Error('no call was covered by the plan');
}

/** Waits until the agent has recorded exactly the percentages and reset times that `flyball usage` prints. */
async function compareFigures(workstation: Workstation, readings: string): Promise<void> {
  const findAll = (text: string, pattern: RegExp): string =>
    [
      ...new Set(
        [...text.matchAll(pattern)].map(([, percent, reset]) => `${Number(percent)} % until ${reset}`),
      ),
    ].join(', ');
  const ours = findAll(
    await runLine(workstation, 'flyball usage --json'),
    /"usedPercent":([\d.]+)[^}]*"resetsAtMs":(\d+)000/g,
  );
  const readTheirs = (): string => {
    const texts = globSync(workstation.folder.pathOf(`home/${readings}`)).map((file) =>
      readFileSync(file, 'utf8'),
    );
    return findAll(texts.join('\n'), /"used_percent(?:age)?":([\d.]+)[^{}]*"resets_at":(\d+)[,}]/g);
  };
  await waitUntil(
    () => ours !== '' && readTheirs() === ours,
    () => `the agent's figures (${readTheirs()}) to equal Flyball's (${ours})`,
  );
}

/** The first question may pass, because only a response can bring the new reading. */
async function askUntilDenied(window: MockWindow, run: Session, name: string): Promise<void> {
  for (const id of [`${name}-1`, `${name}-2`]) {
    let screen = '';
    await submit(run.window, `question-${id}`, async () => {
      screen = await run.window.screen();
      return figuresOn(screen).includes(window.percent) || screen.includes(`reply-${id}`);
    });
    await run.window.waitFor(IDLE);
    if (!screen.includes(`reply-${id}`)) return;
  }
  throw new Error(`the agent did not stop:\n${await run.window.screen()}`);
}

/** A new run knows the last one's reading, so not even its first call is sent. */
async function playHeadless(workstation: Workstation, line: string): Promise<void> {
  const screen = await runLine(workstation, `${RUN} -- ${line} question-headless-1 || echo has failed`);
  if (figuresOn(screen).length === 0 || !screen.includes('has failed'))
    throw new Error(`expected ${line} to fail with the reason:\n${screen.trimEnd()}`);
}

/** The percentages in the denials that the agent shows. Flyball's own lines and its summary do not count. */
function figuresOn(screen: string): number[] {
  const text = screen.replace(/(?:flyball: |\{"exitCode").*/g, '').replace(/\s+/g, ' ');
  return [...text.matchAll(/Plan ceiling reached: the 5-hour window is ([\d.]+) % used/g)].map(([, figure]) =>
    Number(figure),
  );
}

function toWindow(percent: number, resetsInSeconds: number): MockWindow {
  return { percent, resetSeconds: Math.ceil(Date.now() / 1_000) + resetsInSeconds };
}

function toHeaders({ plan }: SignIn, short: MockWindow, weekly: MockWindow): Record<string, string> {
  if (plan === 'ChatGPT')
    return {
      ...codexWindow('codex-primary', short.percent, 300, short.resetSeconds),
      ...codexWindow('codex-secondary', weekly.percent, 10_080, weekly.resetSeconds),
    };
  return {
    'anthropic-ratelimit-unified-status': 'allowed',
    ...claudeWindow('5h', short.percent / 100, short.resetSeconds),
    ...claudeWindow('7d', weekly.percent / 100, weekly.resetSeconds),
  };
}
