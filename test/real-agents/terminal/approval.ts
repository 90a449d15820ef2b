// Approves one command and denies another in an agent's terminal UI, with only what the screen says. Runs in a namespace
// of test/cli/capture/namespace.ts, and prints as JSON whether each command ran.

import { existsSync } from 'node:fs';
import { call, type Script, say, type ToolCall } from '../../../examples/provider/script/script.ts';
import { CI_FOLDER, CLAUDE_CODE, CODEX } from './agents.ts';
import { IDLE, startSession, submit } from './session.ts';
import { lastQuestionOf, startWorkstation } from './workstation.ts';

const POLICY = `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: ask}
spec: {requireApproval: [{tools: [Bash, exec_command]}]}
`;

/** Each agent runs commands without its own confirmation, so that only Flyball asks. */
const SETUPS = [
  {
    agent: CLAUDE_CODE,
    line: 'claude --allowedTools Bash --permission-mode default',
    toCall: (command: string): ToolCall => call('Bash', { command }),
  },
  {
    agent: CODEX,
    line: 'codex --sandbox danger-full-access --ask-for-approval never',
    toCall: (cmd: string): ToolCall => call('exec', `await tools.exec_command(${JSON.stringify({ cmd })})`),
  },
];

const setup = SETUPS.find(({ agent }) => agent.name === process.argv[2]);
if (setup === undefined) throw new Error(`no agent is named "${process.argv[2]}"`);

/** The model fills the window with text, and then creates a file that is named after the question. */
const script: Script = (conversation) => {
  const id = lastQuestionOf(conversation) ?? 'none';
  const touch = setup.toCall(`touch ${id}`);
  const isOffered = conversation.tools.some((name) => name.split('.').at(-1) === touch.name);
  const isDue =
    isOffered &&
    /^(?:approve|deny)-/.test(id) &&
    !JSON.stringify(conversation.entries).includes(`working-${id}`);
  return isDue ? [say(`working-${id}\n\n`.repeat(40)), touch] : [say(`reply-${id}`)];
};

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
