// Makes Claude Code and Codex run shell commands for a scripted model.

import { call, type Script, say, type ToolCall } from '../../../examples/provider/script/script.ts';
import { CLAUDE_CODE, CODEX } from './agents.ts';
import { lastQuestionOf } from './workstation.ts';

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

type ShellSetup = (typeof SETUPS)[number];

export function findShellSetup(name: string | undefined): ShellSetup {
  const setup = SETUPS.find(({ agent }) => agent.name === name);
  if (setup === undefined) throw new Error(`no agent is named "${name}"`);
  return setup;
}

/** The model fills the window with text, and then runs the command for the question, if it has one. */
export function toCommandScript(setup: ShellSetup, commandOf: (id: string) => string | undefined): Script {
  return (conversation) => {
    const id = lastQuestionOf(conversation) ?? 'none';
    const command = commandOf(id);
    const toolCall = setup.toCall(command ?? '');
    const isOffered = conversation.tools.some((name) => name.split('.').at(-1) === toolCall.name);
    const isDue =
      isOffered && command !== undefined && !JSON.stringify(conversation.entries).includes(`working-${id}`);
    return isDue ? [say(`working-${id}\n\n`.repeat(40)), toolCall] : [say(`reply-${id}`)];
  };
}
