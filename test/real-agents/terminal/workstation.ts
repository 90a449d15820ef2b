// A person's machine with one agent installed: a home that persists, terminals, and mocks at the providers' addresses.

import { mkdirSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Conversation, say } from '../../../examples/provider/script/script.ts';
import { type InternetOptions, startInternet } from '../../cli/capture/internet.ts';
import { FLYBALL } from '../../cli/flyball.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { trusting } from '../run-client.ts';
import type { TerminalAgent } from './agents.ts';
import { startTmux, type Tmux } from './tmux.ts';

export type Workstation = Pick<Tmux, 'open' | 'close'> & {
  readonly agent: TerminalAgent;
  /** Holds `home/`, and `bin/`, which is in PATH. Terminals start in `home/project/`. */
  readonly folder: Folder;
  readonly internet: Awaited<ReturnType<typeof startInternet>>;
};

/**
 * The prompts that the model replies to, such as `question-first-1`. One in a quoted transcript does not count, because
 * Gemini CLI summarizes the conversations of other sessions.
 */
const QUESTION = /(?<!User: )question-([a-z]+-\d+)/g;

/**
 * Must run in the namespace of test/cli/capture/namespace.ts, one at a time. `installed` is the folder of the agents.
 * `flyball` and the agent are in PATH. The model replies to `question-NAME-1` with `reply-NAME-1`, and reports the
 * usage of the request as it was sent, so a run prices it like a real call.
 */
export async function startWorkstation(
  agent: TerminalAgent,
  installed: string,
  options: Pick<InternetOptions, 'script' | 'behaviour'> = {},
): Promise<Workstation> {
  const internet = await startInternet({
    isInNamespace: true,
    hasEveryHost: true,
    script: (conversation) => [say(`reply-${lastQuestionOf(conversation) ?? 'none'}`)],
    ...options,
  });
  const folder = createFolder();
  const home = folder.pathOf('home');
  for (const name of ['home/project', 'bin', 'tmp']) mkdirSync(folder.pathOf(name), { recursive: true });
  for (const [name, text] of Object.entries(agent.files ?? {}))
    folder.write(join('home', name), text.replaceAll('$HOME', home));
  symlinkSync(join(installed, agent.program), folder.pathOf(`bin/${agent.command[0]}`));
  const tmux = await startTmux(folder.pathOf('tmux'), join(home, 'project'), {
    PATH: [folder.pathOf('bin'), dirname(FLYBALL), dirname(process.execPath), process.env.PATH].join(':'),
    HOME: home,
    // Codex starts no background server if its home is inside the temporary folder.
    TMPDIR: folder.pathOf('tmp'),
    INSTALLED: installed,
    LANG: 'C.UTF-8',
    ...trusting(internet.caFile),
    ...agent.env,
  });
  const close = async (): Promise<void> => {
    await tmux.close();
    await internet.close();
    folder.remove();
  };
  return { agent, folder, internet, open: tmux.open, close };
}

/** The name and number of the last question in a conversation, such as `first-1`; undefined if it has none. */
export function lastQuestionOf({ entries }: Conversation): string | undefined {
  const prompts = entries.flatMap((entry) => (entry.kind === 'user' ? entry.text : []));
  return [...prompts.join('\n').matchAll(QUESTION)].at(-1)?.[1];
}
