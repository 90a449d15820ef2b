// The compiler and the linter keep core/ pure, the clients free of dependencies, and time injected. Each rule is
// violated once in a copy of those folders.

import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const COPIED = [
  'tsconfig.base.json',
  'biome.json',
  'package.json',
  '.gitignore',
  'scripts/biome',
  'core',
  'clients',
];

let copy: string;
beforeAll(() => {
  copy = mkdtempSync(join(tmpdir(), 'flyball-walls-'));
  for (const path of COPIED) cpSync(join(ROOT, path), join(copy, path), { recursive: true });
  for (const folder of ['sidecar', 'operator']) mkdirSync(join(copy, folder));
  symlinkSync(join(ROOT, 'node_modules'), join(copy, 'node_modules'));
});
afterAll(() => rmSync(copy, { recursive: true, force: true }));

type Breach = readonly [folder: string, what: string, source: string, complaint: RegExp | string];

const TYPE_BREACHES: readonly Breach[] = [
  ['core', 'a timer', 'export const timer = setTimeout(() => undefined, 1);\n', /TS2304|TS2552/],
  ['core', 'the process', 'export const id = process.pid;\n', /TS2304|TS2580|TS2591/],
  ['core', 'node:fs', "export { readFileSync } from 'node:fs';\n", /TS2307|TS2591/],
];

const LINT_BREACHES: readonly Breach[] = [
  [
    'core',
    'a library',
    "import { z } from 'zod';\n\nexport const schema = z.string();\n",
    'noRestrictedImports',
  ],
  [
    'clients/typescript/src',
    'a library',
    "import { z } from 'zod';\n\nexport const schema = z.string();\n",
    'noRestrictedImports',
  ],
  ['core', 'the date', 'export const now = Date.now();\n', 'core has no clock'],
  ['sidecar', 'a timer', 'setTimeout(() => undefined, 1).unref();\n', 'use the injected Clock'],
  ['sidecar', 'the date', 'export const now = Date.now();\n', 'use the injected Clock'],
  ['operator', 'its own clock', 'export const clock = createClock();\n', 'use the injected Clock'],
  [
    'operator',
    'a pause',
    "import { setTimeout as pause } from 'node:timers/promises';\n\nawait pause(1);\n",
    'use the injected Clock',
  ],
  ['core', 'chance', 'export const chance = Math.random();\n', 'core has no clock'],
  ['core', 'packed fields', 'export const packed = { ...{ a: 1 } };\n', 'write the fields out'],
  ['core', 'any', 'export const anything: any = 1;\n', 'noExplicitAny'],
];

const fileOf = ([folder, what]: Breach): string => `${folder}/breach-${what.replace(/\W/g, '-')}.ts`;

/** Runs a tool on a copy with these violations. Returns its errors, or '' if there are none. */
function complaints(breaches: readonly Breach[], tool: readonly string[]): string {
  for (const breach of breaches) writeFileSync(join(copy, fileOf(breach)), breach[2]);
  const { status, stdout, stderr } = spawnSync(process.execPath, tool, { cwd: copy, encoding: 'utf8' });
  for (const breach of breaches) rmSync(join(copy, fileOf(breach)));
  return status === 0 ? '' : stdout + stderr;
}

const TSC = [join(ROOT, 'node_modules/typescript/bin/tsc'), '-b'];
const BIOME = [join(ROOT, 'node_modules/@biomejs/biome/bin/biome'), 'lint', '--reporter=github'];

describe('compiler boundary checks', () => {
  it('accept the current source tree', () => {
    expect(complaints([], [...TSC, 'core'])).toBe('');
  });

  it.each(TYPE_BREACHES)('reject in %s: %s', (...breach) => {
    expect(complaints([breach], [...TSC, breach[0]])).toMatch(breach[3]);
  });
});

describe('linter boundary checks', () => {
  const allowed: Breach = ['core/policy', 'a library', LINT_BREACHES[0]?.[2] ?? '', ''];
  let lines: readonly string[];
  // Check all violations in one run, because each run reads the entire tree.
  beforeAll(() => {
    const breaches = [...LINT_BREACHES, allowed];
    lines = complaints(breaches, [...BIOME, ...breaches.map(fileOf)]).split('\n');
  });
  const linesOn = (breach: Breach): string =>
    lines.filter((line) => line.includes(fileOf(breach))).join('\n');

  it.each(LINT_BREACHES)('reject in %s: %s', (...breach) => {
    expect(linesOn(breach)).toMatch(breach[3]);
  });

  it('allow libraries in core/policy', () => {
    expect(linesOn(allowed)).toBe('');
  });
});
