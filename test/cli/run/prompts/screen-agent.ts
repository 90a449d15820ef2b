// A full-screen agent that is driven by single keys, and suspends itself as Claude Code and Codex do. Its argument
// selects another behaviour: `stops-alone`, `keeps-running` and `queries` on Ctrl-Z, or `call-once` and exit.

import { spawnSync } from 'node:child_process';
import { sendCall } from '../../../send-call.ts';

const [mode] = process.argv.slice(2);
let calls = 0;
const results: string[] = [];

const show = (line: string): boolean => process.stdout.write(`${line}\n`);

async function call(): Promise<void> {
  const response = await sendCall(
    `${process.env.OPENAI_BASE_URL}/chat/completions`,
    {
      model: 'gpt-5',
      max_completion_tokens: 25_000,
      messages: [{ role: 'user', content: 'hello '.repeat(20) }],
    },
    { authorization: 'Bearer key' },
  );
  const { error } = (await response.json()) as { error?: { message: string } };
  show(`call ${++calls}: ${response.status} ${error?.message ?? ''}`);
}

/** Makes the model call Bash with each command, and shows the number of calls that arrived. */
async function runCommands(commands: readonly string[], timeoutSeconds = 600): Promise<void> {
  const response = await sendCall(
    `${process.env.OPENAI_BASE_URL}/chat/completions`,
    {
      model: 'gpt-5',
      messages: [{ role: 'user', content: commands.join('\n') }],
      tools: [{ type: 'function', function: { name: 'Bash', parameters: { type: 'object' } } }],
    },
    { authorization: 'Bearer key', 'x-stainless-timeout': String(timeoutSeconds) },
  );
  const received = (await response.text()).split('"arguments"').length - 1;
  results.push(`${commands[0]?.slice(0, 8)}: received ${received}`);
  show(results.join('; '));
}

/** The height of a banner with an approval request (three rows) and a message below it (up to four). */
const BANNER_ROWS = 7;

/** Clears the screen and its history, and leaves room for a banner. */
function redraw(text: string): void {
  process.stdout.write(`\x1b[H\x1b[2J\x1b[3J${'\n'.repeat(BANNER_ROWS)}${text}\n`);
}

const KEYS: Readonly<Record<string, () => unknown>> = {
  c: call,
  l: () => redraw('cleared'),
  p: () => runCommands(['git push']),
  h: () => runCommands(['git push'], 0.02),
  t: () => runCommands(['make one', 'make two']),
  e: () => runCommands([`echo \x1b[2J\u202e${'long '.repeat(120)}; the end`]),
  s: () => show(`${'working\n'.repeat(60)}scrolled`),
  q: () => process.exit(),
  r: () => {
    const words = ['budget', 'add', 'run-budget', '2'];
    show(`own top-up: ${spawnSync('flyball', words, { input: '00000-00000\n' }).status}`);
  },
  '\x1a': () => {
    if (mode !== 'keeps-running') process.stdin.setRawMode(false).pause();
    // The terminal replies with its status and its name, as if they were typed. Line wrapping stays off.
    if (mode === 'queries') process.stdout.write('\x1b[5n\x1b[>q\x1b[?7l');
    process.kill(mode === 'stops-alone' ? process.pid : 0, 'SIGTSTP');
  },
};

if (mode === 'call-once') await call().then(() => process.exit());
if (mode === 'keeps-running') process.on('SIGTSTP', () => undefined);
process.on('SIGCONT', () => {
  process.stdin.setRawMode(true).resume();
  redraw(['agent resumed', ...results].join('; '));
});
// Paused input does not keep the process alive.
setInterval(() => undefined, 60_000);
process.stdin.setRawMode(true).setEncoding('utf8');
process.stdin.on('data', (keys: string) => {
  for (const key of keys) KEYS[key]?.();
});
show(`agent ready under ${process.ppid}.`);
