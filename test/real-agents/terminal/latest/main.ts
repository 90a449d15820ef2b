// Installs the newest published version of each agent of the terminal table, and prints the versions. CLIENT selects
// agents by name prefix. No install script of an npm package is run.

import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { LATEST_FOLDER, TERMINAL_AGENTS } from '../agents.ts';

const run = (program: string, ...words: readonly string[]): void =>
  void execFileSync(program, words, { cwd: LATEST_FOLDER, stdio: 'inherit' });

const agents = TERMINAL_AGENTS.filter(({ name }) => name.startsWith(process.env.CLIENT ?? ''));
const ofNpm = agents.filter(({ program }) => program.startsWith('node_modules/'));
const ofPip = agents.filter((agent) => !ofNpm.includes(agent));

rmSync(LATEST_FOLDER, { recursive: true, force: true });
mkdirSync(LATEST_FOLDER, { recursive: true });
if (ofNpm.length > 0) {
  const options = ['--prefix=.', '--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error'];
  run('npm', 'install', ...options, ...ofNpm.map(({ id }) => `${id}@latest`));
  run('npm', 'ls', '--prefix=.');
}
// With a newer Python, pip would fall back to old releases of aider and Hermes Agent.
if (ofPip.length > 0) run(resolve('scripts/conda-forge'), join(LATEST_FOLDER, '.python'), 'python=3.12');
for (const { id, extras = '', program } of ofPip) {
  const environment = join(LATEST_FOLDER, program, '../..');
  const python = join(environment, 'bin/python3');
  run('.python/bin/python', '-m', 'venv', environment);
  run(python, '-m', 'pip', 'install', '--quiet', '--disable-pip-version-check', id + extras);
  run(python, '-c', `from importlib.metadata import version; print('${id}', version('${id}'))`);
}
