// The parts of `make test-all`. Run with the name of a part, it prints that part's paths.

import { readdirSync } from 'node:fs';

/** The folders in test/ of each part. The part `core` has everything else. */
export const PART_FOLDERS = {
  sidecar: ['test/sidecar', 'test/sdk', 'test/clients', 'test/features', 'test/real-model'],
  cli: ['test/cli', 'test/modes', 'test/real-agents', 'test/web'],
  operator: ['test/operator', 'test/chart'],
} as const;

export const PARTS: readonly string[] = ['core', ...Object.keys(PART_FOLDERS)];

/** Returns the files and folders of a part, as filters for vitest. An unknown part has none. */
export function listPart(part: string): string[] {
  const partOf = (path: string): string =>
    Object.entries<readonly string[]>(PART_FOLDERS).find(([, folders]) => folders.includes(path))?.[0] ??
    'core';
  return readdirSync(new URL('../../test', import.meta.url), { withFileTypes: true })
    .filter(({ name }) => partOf(`test/${name}`) === part)
    .map((entry) => `test/${entry.name}${entry.isDirectory() ? '/' : ''}`);
}

if (import.meta.main) {
  const [part = ''] = process.argv.slice(2);
  if (PARTS.includes(part)) console.log(listPart(part).join('\n'));
  else {
    console.error(`PART must be one of ${PARTS.join(', ')}, not "${part}"`);
    process.exitCode = 2;
  }
}
