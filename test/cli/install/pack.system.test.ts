// Tests Flyball as users install it: at user level from a git URL, and into a project from a packed file.

import { execFile } from 'node:child_process';
import { existsSync, globSync, readdirSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { scriptOf } from '../../../e2e/manual.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { sample } from '../../sample.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { flyball, nodeCommand, runWords, startFlyball } from '../flyball.ts';
import { pathWithNpm } from './npm.ts';

const ROOT = join(import.meta.dirname, '../../..');
const INSTALL_TIMEOUT_MS = 480_000;

async function npm(cwd: string, ...words: readonly string[]): Promise<string> {
  const options = { cwd, timeout: INSTALL_TIMEOUT_MS };
  return (await promisify(execFile)('npm', ['--loglevel=error', ...words], options)).stdout.trim();
}

/** Installs with the newest npm, from a clone of the last commit, in which nothing is built yet. */
async function fromGit(home: string): Promise<void> {
  const script = scriptOf('docs/start/quick-start.md#install', { REPOSITORY: `file://${ROOT}` });
  // The checkout's own install has filled npm's cache.
  const npmConfig = {
    npm_config_userconfig: join(homedir(), '.npmrc'),
    npm_config_cache: join(homedir(), '.npm'),
    npm_config_prefer_offline: 'true',
  };
  const env = { ...npmConfig, ...process.env, PATH: pathWithNpm(12), HOME: home, TMPDIR: home };
  const options = { cwd: home, env, timeout: INSTALL_TIMEOUT_MS };
  await promisify(execFile)('sh', ['-ec', script], options);
}

/** Packing skips scripts, to avoid rebuilding the checkout while other tests use it. */
async function fromFile(project: string): Promise<string> {
  const file = await npm(ROOT, 'pack', '--ignore-scripts', '--pack-destination', project);
  return npm(project, 'install', `./${file}`);
}

const CALL_TWICE = `for (const _ of [1, 2]) {
  const body = JSON.stringify({ model: 'gpt-4o', messages: [{ role: 'user', content: 'Hello' }] });
  const headers = { authorization: 'Bearer any', 'content-type': 'application/json' };
  console.log((await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', { method: 'POST', headers, body })).status);
}`;

const INSTALLATIONS = [
  ['a git URL, as a user-level install', fromGit, '.local/bin', '.local/lib/node_modules'],
  ['a packed file, into a project', fromFile, 'node_modules/.bin', 'node_modules'],
] as const;

describe.each(sample(INSTALLATIONS, ([, install]) => install === fromFile))(
  'the package, installed from %s',
  (_, install, programs, packages) => {
    let project: Folder;
    beforeAll(async () => {
      project = createFolder({
        ...(install === fromFile && { 'package.json': '{}' }),
        'policy.yaml': policyOf(['{name: calls, unit: Requests, budget: {limit: 1, period: Total}}']),
      });
      await install(project.path);
    }, INSTALL_TIMEOUT_MS);
    afterAll(() => project.remove());

    const bin = (name: string): string => project.pathOf(`${programs}/${name}`);
    const packaged = (path: string): string => project.pathOf(`${packages}/flyball/${path}`);

    it('downloads Node at most once and reports it only on standard error', async () => {
      const check = () => flyball(['check', project.pathOf('policy.yaml')], { file: bin('flyball') });
      const [first, second] = [await check(), await check()];
      expect(first.err.includes('installing the Node runtime')).toBe(install === fromFile);
      expect(second).toEqual({ code: 0, out: first.out, err: '' });
    });

    it("does not replace the project's Node or add other packages", () => {
      expect(readdirSync(bin('')).sort()).toEqual(['flyball', 'flyball-mock', 'kubectl-flyball']);
      expect(globSync('*', { cwd: project.pathOf(packages) })).toEqual(['flyball']);
    });

    it('governs a command that calls its mock provider', async () => {
      const mock = startFlyball(['--port', '0'], { file: bin('flyball-mock') });
      onTestFinished(() => mock.stop());
      const env = { OPENAI_BASE_URL: /OPENAI_BASE_URL=(\S+)/.exec(await mock.printed('meter:'))?.[1] };
      const words = runWords(project.pathOf('policy.yaml'), [], nodeCommand(CALL_TWICE));
      expect(await flyball(words, { file: bin('flyball'), env })).toMatchObject({
        code: 0,
        out: '200\n429\n',
      });
    });

    it('works as a kubectl plugin', async () => {
      const { out } = await flyball(['--help'], { file: bin('kubectl-flyball') });
      expect(out).toContain('`kubectl flyball COMMAND --help`');
    });

    it('includes the web UI files, and the licences and SBOM of the bundled packages', () => {
      expect(readdirSync(packaged('dist/dashboard')).sort()).toEqual(['index.html', 'page.css', 'page.js']);
      const licenses = readFileSync(packaged('dist/bundle/licenses.txt'), 'utf8');
      expect(licenses).toMatch(/^## zod [\d.]+ \(MIT\)\n\nMIT License/m);
      expect(readFileSync(packaged('dist/bundle/sbom.cdx.json'), 'utf8')).toContain('"pkg:npm/zod@');
    });

    it('includes every file that its docs link to or use in a command', () => {
      const missing = globSync(['*.md', 'docs/**/*.md'], { cwd: packaged('') }).flatMap((page) => {
        const text = readFileSync(packaged(page), 'utf8');
        const links = [...text.matchAll(/\]\(([^)#:]+)[)#]/g)].map(([, to = '']) => join(dirname(page), to));
        const commands = (text.match(/^```sh\n.*?^```/gms) ?? []).join();
        const named = commands.match(
          /(?<![\w/.-])(?:bin|examples|helm|crds|proto|scripts|deploy|clients)\/[\w./-]*/g,
        );
        const inCheckout = (named ?? []).filter((path) => existsSync(join(ROOT, path)));
        return [...links, ...inCheckout].filter((path) => !existsSync(packaged(path)));
      });
      expect(missing).toEqual([]);
    });
  },
);
