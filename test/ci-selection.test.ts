// CI's selection names a test for every kind of thing that the source has.

import { existsSync, globSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { loadCommands } from '../cli/commands.ts';
import { KUBECTL_FLYBALL } from '../cli/kube/commands.ts';
import { KINDS, SELECTED } from './ci-selection.ts';

const ROOT = join(import.meta.dirname, '..');
const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

function listPrograms(): string[] {
  const packages = /system\)\s+needed='([^']+)'/.exec(read('scripts/system-packages'))?.[1] ?? '';
  const targets = /^SYSTEM_PROGRAMS :=((?:.*\\\n)*.*)/m.exec(read('scripts/make/programs.mk'))?.[1] ?? '';
  const inTargets = targets.replaceAll('/.installed', '').match(/[\w-]+(?=\s|$)/g);
  return [...(packages.match(/\S+(?=:)/g) ?? []), ...(inTargets ?? []), 'model-servers'];
}

const IN_SOURCE: Record<keyof typeof KINDS, string[]> = {
  commands: [...(await loadCommands(undefined)), ...KUBECTL_FLYBALL.commands].map(({ name }) => name),
  protocols: globSync('**/protocol.ts', {
    cwd: join(ROOT, 'sidecar'),
    exclude: ['protocol/protocol.ts'],
  }).map(dirname),
  frontEnds: readdirSync(join(ROOT, 'sidecar/front-ends')),
  programs: listPrograms(),
};

it.each(Object.keys(KINDS) as (keyof typeof KINDS)[])(
  'test/ci-selection.ts names a test for all %s',
  (kind) => {
    expect(Object.keys(KINDS[kind])).toEqual([...new Set(IN_SOURCE[kind])].sort());
  },
);

it('every selected file exists, and is in a tier that CI can run', () => {
  const onlyInLongSuites = /^test\/(?:faults|identity-provider|dockerfile)\/|^e2e\/(?:.*\/|.*\.slow\.)/;
  const isRun = (file: string) =>
    file.endsWith('.test.ts') && existsSync(join(ROOT, file)) && !onlyInLongSuites.test(file);
  expect(SELECTED.filter((file) => !isRun(file))).toEqual([]);
});
