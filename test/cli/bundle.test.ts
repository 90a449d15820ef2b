// What `make build` makes of the sources, as bin/flyball runs it.

import { readFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { createFolder } from '../folder.ts';
import { flyball } from './flyball.ts';

/** The environment in which Node runs `script` before the program. */
function preloading(script: string): NodeJS.ProcessEnv {
  const folder = createFolder({ 'before.cjs': script });
  onTestFinished(() => folder.remove());
  return { NODE_OPTIONS: `--require ${folder.pathOf('before.cjs')}` };
}

describe('the bundle', () => {
  it('names source file and line in the stack of an error that nobody catches', async () => {
    const env = preloading(`process.stdout.write = () => { throw new Error('broken'); };`);
    const { code, err } = await flyball(['--version'], { env });
    const [, line = ''] = /at runProgram \(cli\/run-program\.ts:(\d+):\d+\)/.exec(err) ?? [];
    const source = readFileSync(new URL('../../cli/run-program.ts', import.meta.url), 'utf8').split('\n');
    expect([code, source[Number(line) - 1]], err).toEqual([1, expect.stringContaining('terminal.out(')]);
  });
});
