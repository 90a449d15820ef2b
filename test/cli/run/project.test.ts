import { execFileSync } from 'node:child_process';
import { realpathSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { findProject } from '../../../cli/run/project.ts';
import { folderOf } from '../../temporary-folder.ts';

it.each([
  ['the Git working tree', 'shop/src/cart', 'shop'],
  ['a working tree with a broken link', 'shop/trees/fix/src', 'fix'],
  ['the folder, not the dotfiles in the home folder', 'notes/2026', '2026'],
  ['the printable part of a name', 'a\n\u001b\u202eb cafe\u0301', 'ab caf\u00e9'],
  ['the start of a long name', 'x'.repeat(200), `${'x'.repeat(63)}…`],
])('a project is named after %s', (_, path, project) => {
  const HOME = realpathSync(
    folderOf({ '.git/HEAD': '', 'shop/.git/HEAD': '', 'shop/trees/fix/.git': '' }).path,
  );
  expect(findProject({ HOME }, join(HOME, path))).toBe(project);
});

it('a worktree belongs to the project of its repository, and a submodule is its own project', () => {
  const HOME = realpathSync(folderOf({ '.gitconfig': '[user]\nname=Ann\nemail=ann@example.com' }).path);
  for (const command of [
    'init shop',
    '-C shop commit --allow-empty -m start',
    '-C shop worktree add .claude/worktrees/otter',
    '-C shop worktree add ../tasks/relative',
    'clone --bare shop api.git',
    '-C api.git worktree add ../tasks/fix',
    'clone --bare shop site/.bare',
    '-C site/.bare worktree add ../next',
    'init --separate-git-dir shop/.git/module shop/vendor',
  ])
    execFileSync('git', command.split(' '), {
      cwd: HOME,
      env: { HOME, PATH: process.env.PATH },
      stdio: 'pipe',
    });
  writeFileSync(join(HOME, 'tasks/relative/.git'), 'gitdir: ../../shop/.git/worktrees/relative\r\n');
  const folders = [
    'shop/.claude/worktrees/otter/src',
    'tasks/relative',
    'tasks/fix',
    'site/next',
    'shop/vendor',
  ];
  expect(folders.map((folder) => findProject({ HOME }, join(HOME, folder)))).toEqual([
    'shop',
    'shop',
    'api',
    'site',
    'vendor',
  ]);
});
