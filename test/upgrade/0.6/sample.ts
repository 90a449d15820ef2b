// The data that version 0.6 stored, with a mock provider. `released/7c1023e6/` is never regenerated. Its tokens, their
// public key and the key that signs its stops were made for the sample, and protect nothing.

import { flyball } from '../../cli/flyball.ts';
import { openSample, parseLines } from '../released-sample.ts';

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

export const { samplePath, readSample, EXPECTED, copyState } = openSample<Expected>('7c1023e6');

/** A time at which the sample's plan, probe and usage metrics have not expired. */
export const OPENED_MS = Date.parse(EXPECTED.recordedAt) + 600_000;

/** Runs a command with `--json`, and returns its output. That of `stops` has one value on each line. */
export async function readJson(words: string, env: NodeJS.ProcessEnv = {}): Promise<unknown> {
  const { code, out, err } = await flyball([...words.split(' '), '--json'], { env, cwd: samplePath('') });
  if (code !== 0) throw new Error(`flyball ${words} failed: ${err}`);
  return words.startsWith('stops') ? parseLines(out) : JSON.parse(out);
}
