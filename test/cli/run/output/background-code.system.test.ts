import { expect, it } from 'vitest';
import { enter, startRun } from '../prompts/shell-run.ts';

it.runIf(process.platform === 'linux')(
  'a run in the background prints its code when a command asks',
  async () => {
    const command = `sh -c 'echo "agent ready under $PPID."; exec tail -f /dev/null' &`;
    const { window, openShell } = await startRun('--budget 1', {
      toLine: (run) => `${run.split(' -- ')[0]} -- ${command}`,
    });
    const other = await openShell();
    await enter(other, 'flyball stop --agent coder; flyball resume --agent coder');
    await other.waitFor('Enter the confirmation code');
    expect(await window.waitFor(/it is \S{11}/)).toMatch(/confirmation code, it is \w{5}-\w{5}/);
  },
);
