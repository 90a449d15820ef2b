import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createProvider, type Provider } from '../../examples/provider/provider.ts';
import { createFolder, type Folder } from '../folder.ts';
import { policyOf } from '../sidecar/governed.ts';
import { type Finished, flyball, nodeCommand, runWords } from './flyball.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const INSTALL_TIMEOUT_MS = 480_000;

let folder: Folder;
let provider: Provider;
beforeAll(async () => {
  provider = await createProvider();
  folder = createFolder({
    'policy.yaml': policyOf(['{name: calls, unit: Requests, rates: [{limit: 5, window: 1m}]}']),
  });
  // Packed as `npm install git+URL` does: from a clone of the last commit, in which nothing is built yet.
  const pack = ['pack', '--silent', '--pack-destination', folder.path, `git+file://${ROOT}`];
  const packed = execFileSync('npm', pack, { encoding: 'utf8', timeout: INSTALL_TIMEOUT_MS });
  execFileSync('npm', ['install', '--silent', '--no-save', `${folder.path}/${packed.trim()}`], {
    cwd: folder.path,
    timeout: INSTALL_TIMEOUT_MS,
  });
}, INSTALL_TIMEOUT_MS);
afterAll(async () => {
  await provider.close();
  folder.remove();
});

function installed(words: readonly string[]): Promise<Finished> {
  return flyball(words, {
    file: `${folder.path}/node_modules/.bin/flyball`,
    env: { OPENAI_BASE_URL: provider.openaiBaseUrl },
  });
}

describe('the package of a git repository, installed in an empty directory', () => {
  it('checks policies', async () => {
    const end = await installed(['check', folder.pathOf('policy.yaml')]);
    expect([end.code, end.err]).toEqual([0, '']);
  });

  it('is a plugin of kubectl', async () => {
    const file = `${folder.path}/node_modules/.bin/kubectl-flyball`;
    expect((await flyball(['--help'], { file })).out).toContain('`kubectl flyball COMMAND --help`');
  });

  it('has the files of the page', () => {
    const files = readdirSync(`${folder.path}/node_modules/flyball/dist/dashboard`);
    expect(files.sort()).toEqual(['index.html', 'page.css', 'page.js']);
  });

  it('governs a command', async () => {
    const script = `const r = await fetch(process.env.OPENAI_BASE_URL + '/models'); console.log(r.status, r.headers.has('flyball-decision'))`;
    const end = await installed(runWords(folder.pathOf('policy.yaml'), [], nodeCommand(script)));
    expect([end.code, end.out]).toEqual([0, '200 true\n']);
  });
});
