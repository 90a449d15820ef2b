// The clients are not published to a registry, so installing one by name would fetch third-party code.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';

const ROOT = join(import.meta.dirname, '../..');
const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

/** Matches a package manager command with one of our package names as an argument. Paths and files do not match. */
const BY_NAME =
  /\b(?:(?:npm|pnpm|yarn|bun|deno|pip[3x]?|uv|poetry|pdm|conda) +(?:tool +)?(?:install|add|i)(?: +[^\s`#&;|]+)*?|npx|uvx|bunx) +["']?(?:npm:)?(?:@flyball\/client|flyball(?:[-_]client)?)(?![\w/-]|\.\w)/i;

it.each([
  ['pip install flyball', true],
  ['python -m pip install -U grpcio "flyball-client>=0.1"', true],
  ['Run `uv add flyball_client`.', true],
  ['npm i -D @flyball/client@0.1.0', true],
  ['npx flyball run', true],
  ['npm install ./flyball-client-0.1.0.tgz', false],
  ['pip install "$FLYBALL/clients/python"', false],
])('detects whether `%s` installs from a registry by package name: %s', (line, isByName) => {
  expect(BY_NAME.test(line)).toBe(isByName);
});

it('no doc, example or message tells users to install from a registry by package name', () => {
  const words = ['grep', '-Iih', 'flyball', '--', '.', ':!test/clients/names.test.ts'];
  const lines = execFileSync('git', words, { cwd: ROOT, encoding: 'utf8', maxBuffer: 2 ** 28 }).split('\n');
  expect(lines.length).toBeGreaterThan(1_000);
  expect(lines.filter((line) => BY_NAME.test(line))).toEqual([]);
});

it('both clients are unpublishable, have no dependencies, and match the Flyball version', () => {
  const { version } = JSON.parse(read('package.json'));
  const manifest = JSON.parse(read('clients/typescript/package.json'));
  expect([manifest.private, manifest.dependencies, manifest.version]).toEqual([true, undefined, version]);
  const project = read('clients/python/pyproject.toml');
  expect(project).toMatch(/^classifiers = .*"Private :: Do Not Upload"/m);
  expect(project).toContain('\ndependencies = []\n');
  expect(project).toContain(`\nversion = "${version}"\n`);
});
