// Turns always-on on in a fresh home, and types an agent's name in a new shell. Runs in a namespace of
// test/cli/capture/namespace.ts, with the names of the agent and the shell, and prints what happened as JSON.

import { existsSync } from 'node:fs';
import { CI_FOLDER } from './agents.ts';
import { IDLE, runLine, startSession, submit } from './session.ts';
import { findShellSetup, toCallScript } from './shell-setups.ts';
import { lastQuestionOf, startWorkstation } from './workstation.ts';

const MAX_QUESTIONS = 9;

const setup = findShellSetup(process.argv[2]);
const shell = process.argv[3] ?? 'bash';
const script = toCallScript((id) => (id === 'push-1' ? [setup.shell('touch pushed; git push')] : []));

const workstation = await startWorkstation(setup.agent, CI_FOLDER, { script });
try {
  const { folder, internet, open } = workstation;
  // Without this folder, fish generates completions in the background.
  folder.write('home/.local/share/fish/generated_completions/.keep', '');
  const first = await open(`SHELL=${shell} flyball always-on on`);
  for (const prompt of ['[5]:', '[Y/n]:']) await first.waitFor(prompt).then(() => first.press('Enter'));
  await first.waitFor('Always-on is on');
  const { window, ask, quit } = await startSession(workstation, 'first', shell, `${setup.line}; exit`);
  const shows = (pattern: RegExp) => async () => pattern.test(await window.screen());
  const hasRun = (): boolean => existsSync(folder.pathOf('home/project/pushed'));
  // Codex sends the first question a second time to get a title, which would repeat the command.
  await ask();
  await submit(window, 'question-push-1', shows(/is waiting for approval.*Ctrl-Z to decide/s));
  await window.press('C-z');
  const prompt = /git push.*Type "(y \w+)".*\n>/s;
  const verdict = prompt.exec(await window.waitFor(prompt))?.[1] ?? '';
  const ranEarly = hasRun();
  await window.type(verdict);
  await window.press('Enter');
  await window.waitFor('reply-push-1');
  await window.waitFor(IDLE);
  await runLine(workstation, `SHELL=${shell} flyball always-on on --daily-usd 0.01`);
  // The run takes a moment to reload the policy.
  let question = 0;
  do {
    await submit(
      window,
      `question-spend-${++question}`,
      shows(new RegExp(`denied a call|reply-spend-${question}`)),
    );
    await window.waitFor(IDLE);
  } while (question < MAX_QUESTIONS && !(await shows(/denied a call/)()));
  await quit();
  const isDeniedCallSent = internet.provider.exchanges.some(
    ({ conversation }) => lastQuestionOf(conversation) === `spend-${question}`,
  );
  // What was printed during the Ctrl-Z prompt may still be on the screen.
  const linesAtExit = (await window.screen()).match(
    /^flyball: (?!approval request|\S+ (?:approved|waited)).*/gm,
  );
  process.stdout.write(JSON.stringify({ ranEarly, ran: hasRun(), isDeniedCallSent, linesAtExit }));
} finally {
  await workstation.close();
}
