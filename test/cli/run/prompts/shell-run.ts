// Runs the agent of screen-agent.ts in a terminal with job control.

import { dirname, join } from 'node:path';
import { onTestFinished } from 'vitest';
import { createProvider } from '../../../../examples/provider/provider.ts';
import { type Script, say, call as toolCall } from '../../../../examples/provider/script/script.ts';
import { createFolder } from '../../../folder.ts';
import { startTmux, type TerminalWindow } from '../../../real-agents/terminal/tmux.ts';
import { FLYBALL } from '../../flyball.ts';

export const AGENT = `node ${join(import.meta.dirname, 'screen-agent.ts')}`;
/** Matches the code of the last question on the screen. */
export const PROMPT_CODE = /^.*(?:such as: 2|Type "y) (\w{5})/s;

/** Makes a run print its confirmation code at its start. */
export const withCode = (run: string): string => `FLYBALL_QUIET=false ${run}`;

export async function enter(window: TerminalWindow, line: string): Promise<void> {
  await window.type(line);
  await window.press('Enter');
}

/** The model calls Bash once for each line of the prompt. */
const RUN_LINES: Script = ({ entries: [prompt], tools }) =>
  tools.length > 0 && prompt?.kind === 'user'
    ? prompt.text.split('\n').map((command) => toolCall('Bash', { command }))
    : [say('hi')];

type RunOptions = {
  /** Wraps the shell line of the run. */
  readonly toLine?: (run: string) => string;
  /** The argument of the agent. */
  readonly mode?: string;
  /** The content of `p.yaml`. With it, the model calls tools. */
  readonly policy?: string;
};

/** Starts a run in an interactive shell. Without a policy, each call costs just over $0.25. */
export async function startRun(flags: string, { toLine = (run) => run, mode = '', policy }: RunOptions = {}) {
  const provider = await createProvider(
    policy ? { script: RUN_LINES } : { behaviour: { outputTokens: 25_000 } },
  );
  const folder = createFolder(policy ? { 'p.yaml': policy } : {});
  const tmux = await startTmux(folder.pathOf('tmux'), folder.path, {
    PATH: [folder.pathOf('bin'), dirname(FLYBALL), dirname(process.execPath), process.env.PATH].join(':'),
    HOME: folder.path,
    OPENAI_BASE_URL: provider.openaiBaseUrl,
  });
  onTestFinished(async () => {
    await Promise.all([tmux.close(), provider.close()]);
    folder.remove();
  });
  const openShell = () => tmux.open('exec bash --norc', 240);
  const window = await openShell();
  const ports = flags.includes('--join') ? '' : '--port 0 --health-port 0';
  await enter(window, toLine(`flyball run ${ports} --agent coder ${flags} -- ${AGENT} ${mode}`));
  const start = await window.waitFor(/agent ready under \d+\./);
  let calls = 0;
  /** Resolves to the status and message that the agent shows. */
  const call = async () => {
    const shown = new RegExp(`call ${++calls}: (\\d.*)\\n`);
    await window.type('c');
    return shown.exec(await window.waitFor(shown))?.[1]?.trim() ?? '';
  };
  /** Calls until the budget ends, and resolves to the denial. */
  const spend = async () => {
    let shown = '200';
    while (shown === '200' && calls < 5) shown = await call();
    return shown;
  };
  const openPrompt = async () => {
    await window.press('C-z');
    return PROMPT_CODE.exec(await window.waitFor(/^> *$/m))?.[1];
  };
  const pid = /ready under (\d+)/.exec(start)?.[1];
  return { folder, window, start, pid, call, spend, openPrompt, openShell };
}
