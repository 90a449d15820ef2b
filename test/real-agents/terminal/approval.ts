// Approves one command and denies another in an agent's terminal UI, with only what the screen says. Runs in a namespace
// of test/cli/capture/namespace.ts, and prints as JSON whether each command ran.

import { existsSync } from 'node:fs';
import { CI_FOLDER } from './agents.ts';
import { IDLE, startSession, submit } from './session.ts';
import { findShellSetup, toCommandScript } from './shell-setups.ts';
import { startWorkstation } from './workstation.ts';

const POLICY = `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: ask}
spec: {requireApproval: [{tools: [Bash, exec_command]}]}
`;

const setup = findShellSetup(process.argv[2]);

/** The model creates a file that is named after the question. */
const script = toCommandScript(setup, (id) => (/^(?:approve|deny)-/.test(id) ? `touch ${id}` : undefined));

const workstation = await startWorkstation(setup.agent, CI_FOLDER, { script });
try {
  workstation.folder.write('home/ask.yaml', POLICY);
  // Only a shell with job control makes the run the leader of its process group, as it is for a person.
  const { window, ask, quit } = await startSession(
    workstation,
    'after',
    `set -m; flyball run --policies ~/ask.yaml -- ${setup.line}`,
  );
  const decide = async (id: string, verdict: string, effect: string | RegExp) => {
    const hasRun = (): boolean => existsSync(workstation.folder.pathOf(`home/project/${id}`));
    const banner = new RegExp(
      setup.agent.hasStatusLine
        ? `working-${id}.*\n +flyball: .* is waiting for approval.*Ctrl-Z to decide`
        : `^flyball: .* is waiting for approval.*touch ${id}.*Ctrl-Z to decide.*working-${id}`,
      's',
    );
    await submit(window, `question-${id}`, async () => banner.test(await window.screen()));
    await window.press('C-z');
    const prompt = new RegExp(`approval request .*touch ${id}.*Type "y (\\w+)".*\n>`, 's');
    const code = prompt.exec(await window.waitFor(prompt))?.[1];
    const ranEarly = hasRun();
    await window.type(`${verdict} ${code}`);
    await window.press('Enter');
    await window.waitFor(effect);
    await window.waitFor(IDLE);
    await ask();
    return { ranEarly, ran: hasRun() };
  };
  // Codex sends the first question a second time to get a title, which would repeat the command.
  await ask();
  const approve = await decide('approve-1', 'y', 'reply-approve-1');
  const deny = await decide('deny-1', 'n', /reply-deny-1|approver\s+denied/);
  await quit();
  process.stdout.write(JSON.stringify({ approve, deny }));
} finally {
  await workstation.close();
}
