// The data that version 0.5 stored, with a mock provider. `released/2c2dfd3f/` is never regenerated. Its sign-ins are
// made up. The keys that sign its stops were made for the sample, and protect nothing.

import { expect, vi } from 'vitest';
import type { Command } from '../../../cli/command/command.ts';
import type { SettingsTable } from '../../../lib/runtime/settings.ts';
import { invoke } from '../../cli/invoke.ts';
import { openSample } from '../released-sample.ts';

type Messages = readonly object[];

/** What version 0.5 printed or forwarded for this data. Later versions may add fields. */
type Expected = {
  readonly recordedAt: string;
  readonly userState: {
    readonly denials: readonly { readonly decision: { readonly id: string } }[];
    readonly runaway: { readonly sent: Messages; readonly forwarded: Messages };
    readonly withheld: Messages;
    readonly session: object;
    readonly project: object;
    readonly csv: string;
    /** The output of `usage --json`. */
    readonly budgets: object;
  };
  readonly etcd: {
    /** The ids of two incidents. */
    readonly refunded: string;
    readonly open: string;
    readonly history: readonly { readonly giveBack?: string }[];
    readonly session: object;
  };
  /** The target of each link in `~/.config/flyball/bin/`, relative to the package. */
  readonly wrappers: { readonly claude: string };
  readonly running: {
    readonly entry: string;
    readonly decision: string;
    /** The responses of the run, by path. */
    readonly answers: Readonly<Record<string, object>>;
  };
};

export const { samplePath, readSample, EXPECTED, copyState } = openSample<Expected>('2c2dfd3f');

/** A time at which the sample's plans, rates, daily budget, saved denials and missing sidecars have not expired. */
export const OPENED_MS = Date.parse(EXPECTED.recordedAt) + 3_600_000;

/** Runs a command in this process on the date `OPENED_MS`, and returns its output. */
export async function readOutput<Table extends SettingsTable>(
  command: Command<Table>,
  words: string,
  env: NodeJS.ProcessEnv = {},
): Promise<string> {
  vi.setSystemTime(OPENED_MS);
  const { code, out, err } = await invoke(command, words.split(' '), env).finally(() => vi.useRealTimers());
  expect(code, err).toBe(0);
  return out;
}

/** Returns a JWT with these claims. It has no valid signature. */
export const toToken = (claims: object): string =>
  `e30.${Buffer.from(JSON.stringify(claims)).toString('base64url')}.unsigned`;
