// `make generated` fails only for files that generating has changed.

import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { temporaryFolder } from '../temporary-folder.ts';

const SCRIPT = join(import.meta.dirname, '../../scripts/unchanged.ts');

/** In a repository with an unstaged edit, an unstaged deletion and an untracked file. */
function runUnchanged(command: string) {
  const cwd = temporaryFolder();
  const setUp =
    'git init -q; echo dist >.gitignore; touch page gone; git add .; echo edit >page; rm gone; touch new';
  execFileSync('sh', ['-ec', setUp], { cwd });
  return spawnSync(process.execPath, [SCRIPT, 'sh', '-c', command], { cwd, encoding: 'utf8' });
}

it('ignores earlier edits, identical rewrites, ignored files and a growing log', () => {
  expect(runUnchanged('echo edit >page; touch dist; echo line >>new')).toMatchObject({
    status: 0,
    stderr: '',
  });
});

it('reports each changed, added and removed file', () => {
  const { status, stderr } = runUnchanged('echo more >>page; touch "added ü"; rm new');
  expect([status, stderr.match(/(?<=^ {2}).+/gm)?.toSorted()]).toEqual([1, ['added ü', 'new', 'page']]);
});

it("propagates the command's failure", () => {
  expect(runUnchanged('exit 3').status).toBe(3);
});
