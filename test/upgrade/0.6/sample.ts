// The data that version 0.6 stored, with a mock provider. `released/7c1023e6/` is never regenerated. Its tokens, their
// public key and the key that signs its stops were made for the sample, and protect nothing.

import { cpSync, globSync, readFileSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { flyball } from '../../cli/flyball.ts';
import { temporaryFolder } from '../../temporary-folder.ts';

type Messages = readonly object[];

/** What version 0.6 printed or forwarded for this data. Later versions may add fields. */
type Expected = {
  readonly recordedAt: string;
  readonly gateway: {
    readonly claims: { readonly carl: { readonly jti: string } };
    readonly denial: { readonly decision: { readonly id: string } };
    readonly stops: readonly object[];
    readonly usage: object;
  };
  readonly userState: {
    readonly note: { readonly sent: Messages; readonly forwarded: Messages };
    readonly usage: object;
  };
  readonly clusters: {
    readonly hubStops: readonly object[];
    readonly euStops: readonly object[];
    readonly metrics: readonly string[];
    readonly usage: object;
  };
  /** The lines by shell and command, with PACKAGE in place of the package's folder. */
  readonly startupFiles: Readonly<Record<string, string>>;
};

export const samplePath = (name: string): string => join(import.meta.dirname, '../released/7c1023e6', name);

export const readSample = (name: string): string => readFileSync(samplePath(name), 'utf8');

export const EXPECTED = JSON.parse(readSample('expected.json')) as Expected;

/** A time at which the sample's plan, probe and usage metrics have not expired. */
export const OPENED_MS = Date.parse(EXPECTED.recordedAt) + 600_000;

/** Copies a state folder of the sample, because opening it changes it. `env` makes it the user's state folder. */
export function copyState(name: string): { readonly state: string; readonly env: NodeJS.ProcessEnv } {
  const home = temporaryFolder();
  const state = join(home, 'flyball');
  cpSync(samplePath(name), state, { recursive: true });
  // Notes and plans expire by their modification time, which git does not keep.
  const recorded = new Date(EXPECTED.recordedAt);
  for (const file of globSync('*/*', { cwd: state })) utimesSync(join(state, file), recorded, recorded);
  return { state, env: { XDG_STATE_HOME: home } };
}

export const parseLines = <T>(text: string): T[] => (text.match(/.+/g) ?? []).map((line) => JSON.parse(line));

/** Runs a command with `--json`, and returns its output. That of `stops` has one value on each line. */
export async function readJson(words: string, env: NodeJS.ProcessEnv = {}): Promise<unknown> {
  const { code, out, err } = await flyball([...words.split(' '), '--json'], { env, cwd: samplePath('') });
  if (code !== 0) throw new Error(`flyball ${words} failed: ${err}`);
  return words.startsWith('stops') ? parseLines(out) : JSON.parse(out);
}
