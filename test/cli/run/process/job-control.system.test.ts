// In an interactive shell, a command under `flyball run` behaves as the bare command does. Each test runs on both.

import { dirname } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { createFolder } from '../../../folder.ts';
import { startTmux } from '../../../real-agents/terminal/tmux.ts';
import { FLYBALL } from '../../flyball.ts';
import { enter } from '../prompts/shell-run.ts';

/** Repeats each line. At the line `pause` it stops only itself, as Node's readline does on Ctrl-Z. */
const ECHO =
  'echo ready; while read -r line; do [ "$line" != pause ] || kill -s TSTP $$; echo "got $line"; done';

async function typeInShell(line: string) {
  const folder = createFolder({ 'echo.sh': ECHO });
  const env = { PATH: `${dirname(FLYBALL)}:${process.env.PATH}`, HOME: folder.path };
  const tmux = await startTmux(folder.pathOf('tmux'), folder.path, env);
  onTestFinished(async () => {
    await tmux.close();
    folder.remove();
  });
  const window = await tmux.open('exec bash --norc', 240);
  await enter(window, line);
  return { tmux, window, screen: await window.waitFor(/^ready/m) };
}

describe.each([
  ['the bare command', 'sh echo.sh'],
  ['a run', 'flyball run --port 0 --health-port 0 --state none -- sh echo.sh'],
])('%s', (_, command) => {
  it.each(['at Ctrl-Z', 'by itself'])('stops %s, and continues with fg', async (how) => {
    const { window } = await typeInShell(command);
    await (how === 'by itself' ? enter(window, 'pause') : window.press('C-z'));
    await window.waitFor('Stopped');
    await enter(window, 'fg; echo "status $?"');
    await window.waitFor(/fg;.*echo\.sh/s);
    await enter(window, 'more');
    await window.waitFor('got more');
    await window.press('C-d');
    expect(await window.waitFor(/status \d/)).toContain('status 0');
  });

  it('ends the loop of a script at one Ctrl-C', async () => {
    const { window } = await typeInShell(`PS1='status $? '; bash -c 'for task in 1 2; do ${command}; done'`);
    await window.press('C-c');
    expect((await window.waitFor('status 130')).match(/^ready/gm)).toHaveLength(1);
  });

  it('ends at a SIGINT from another terminal', async () => {
    const { tmux, window, screen } = await typeInShell(
      `PS1='status $? '; sh -c 'echo "pid $$"; exec ${command}'`,
    );
    // The pid is valid only in the namespace of this tmux server.
    await enter(await tmux.open('exec bash --norc', 80), `kill -s INT ${/pid (\d+)/.exec(screen)?.[1]}`);
    expect(await window.waitFor(/status \d/)).toContain('status 130');
  });
});
