// Tests the bash completion script without a terminal. completion.system.test.ts tests each shell interactively.

import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { flyball } from '../flyball.ts';

it('bash completes a command, a flag and its value', async () => {
  const { out: script } = await flyball(['completion', 'bash']);
  const complete = (typed: string): string => {
    const press = `COMP_WORDS=(flyball ${typed}); COMP_CWORD=${typed.split(' ').length}; _flyball; echo $COMPREPLY`;
    return execFileSync('bash', ['--norc', '-c', `${script}\n${press}`], { encoding: 'utf8' }).trim();
  };
  expect(['sugg', 'run --polic', 'run --summary j'].map(complete)).toEqual(['suggest', '--policies', 'json']);
});
