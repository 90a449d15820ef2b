// Opens the data that a release stored. The folders in `released/` are never regenerated.

import { cpSync, globSync, readFileSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '../temporary-folder.ts';

/** Returns the `expected.json` of the sample in `released/COMMIT/`, and functions that access its files. */
export function openSample<Expected extends { readonly recordedAt: string }>(commit: string) {
  const samplePath = (name: string): string => join(import.meta.dirname, 'released', commit, name);
  const readSample = (name: string): string => readFileSync(samplePath(name), 'utf8');
  const EXPECTED = JSON.parse(readSample('expected.json')) as Expected;

  /** Copies a state folder of the sample, because opening it changes it. `env` makes it the user's state folder. */
  function copyState(name: string): { readonly state: string; readonly env: NodeJS.ProcessEnv } {
    const home = temporaryFolder();
    const state = join(home, 'flyball');
    cpSync(samplePath(name), state, { recursive: true });
    // Notes, plans and withheld calls expire by their modification time, which git does not keep.
    const recorded = new Date(EXPECTED.recordedAt);
    for (const file of globSync('*/**/*', { cwd: state })) utimesSync(join(state, file), recorded, recorded);
    return { state, env: { XDG_STATE_HOME: home } };
  }

  return { samplePath, readSample, EXPECTED, copyState };
}

/** Parses a text with one JSON value on each line. */
export const parseLines = <T>(text: string): T[] => (text.match(/.+/g) ?? []).map((line) => JSON.parse(line));
