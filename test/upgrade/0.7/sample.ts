// The data that version 0.7 stored, with a mock provider. `released/8c7e242e/` is never regenerated. Its tokens, their
// public keys and its secrets were made for the sample, and protect nothing.

import { cpSync, existsSync, mkdirSync, renameSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { createProvider, type ReceivedRequest } from '../../../examples/provider/provider.ts';
import { flyball } from '../../cli/flyball.ts';
import { temporaryFolder } from '../../temporary-folder.ts';
import { openSample, parseLines } from '../released-sample.ts';

export type GatewayData = {
  readonly sealed: Readonly<Record<'response' | 'conversation' | 'session' | 'upload', string>>;
  readonly withheld: object;
  readonly tokens: readonly object[];
  readonly usage: object;
};

export type ApprovalData = {
  readonly ids: { readonly trusted: string };
  readonly history: readonly object[];
};

/** What version 0.7 printed or forwarded for this data. Later versions may add fields. */
type Expected = {
  readonly recordedAt: string;
  readonly gateway: GatewayData;
  readonly etcd: GatewayData & ApprovalData;
  readonly userState: ApprovalData;
  readonly alwaysOn: {
    readonly before: string;
    /** The startup files by command and path, with PACKAGE in place of the package's folder. */
    readonly files: Readonly<Record<string, Readonly<Record<string, string>>>>;
    readonly wrapper: string;
  };
};

export const { samplePath, readSample, EXPECTED, copyState } = openSample<Expected>('8c7e242e');

/** A time at which the sample's daily budget, its approval for a session and its reserved names have not expired. */
export const OPENED_MS = Date.parse(EXPECTED.recordedAt) + 600_000;

/** The distance from the real time to `OPENED_MS`. */
export const SHIFT_MS = OPENED_MS - Date.now();

/** The environment of a process that runs at about `OPENED_MS`, or some days later. */
export const onSampleDate = (days = 0): NodeJS.ProcessEnv => ({
  NODE_OPTIONS: `--import=${import.meta.resolve('./shifted-clock.ts')}`,
  CLOCK_SHIFT_MS: String(SHIFT_MS + days * 86_400_000),
});

/** Where the processes of a test find their state. `flags` name the folder, unless it is the user's. */
export type Place = { readonly flags: readonly string[]; readonly env: NodeJS.ProcessEnv };

/** Runs a command that must succeed, and returns its output. */
export async function readOutput(words: string, { flags, env }: Place): Promise<string> {
  const all = [...words.split(' '), ...flags];
  const { code, out, err } = await flyball(all, { env: { ...onSampleDate(), ...env } });
  expect(code, err).toBe(0);
  return out;
}

/** Runs a command with `--json`, and returns the value on each line of its output. */
export const readJsonLines = async (words: string, place: Place): Promise<unknown[]> =>
  parseLines(await readOutput(`${words} --json`, place));

/** What version 0.7 kept in the user's folder, even if `--state` named another one. */
const OF_USER = ['gateway-keys.db', 'budgets.jsonl', 'approvals.jsonl', 'trusted-addresses', 'stops.jsonl'];

/** Splits a copy of the user's folder as version 0.7 would have with `--state`. */
export function splitState({ state, env }: ReturnType<typeof copyState>): Place {
  const named = join(temporaryFolder(), 'named');
  renameSync(state, named);
  mkdirSync(state);
  for (const name of OF_USER.filter((each) => existsSync(join(named, each))))
    renameSync(join(named, name), join(state, name));
  return { flags: ['--state', named], env };
}

/** Returns a copy of only the `--state` folder, for a user without any state. */
export function moveState({ flags: [, named = ''] }: Place): Place {
  const moved = join(temporaryFolder(), 'moved');
  cpSync(named, moved, { recursive: true, preserveTimestamps: true });
  return { flags: ['--state', moved], env: { HOME: dirname(moved), XDG_STATE_HOME: undefined } };
}

/** The mock provider reports 10 input and 20 output tokens for this call, which cost $0.005. */
export const HOUSE_CHAT = {
  model: 'house-model',
  max_tokens: 20,
  messages: [{ role: 'user', content: 'x'.repeat(12) }],
};

/** Starts a mock provider that records its requests. `env` has its base URLs. */
export async function startProvider() {
  const received: ReceivedRequest[] = [];
  const provider = await createProvider({
    behaviour: (request) => {
      received.push(request);
      return {};
    },
  });
  onTestFinished(() => provider.close());
  const env = { OPENAI_BASE_URL: provider.openaiBaseUrl, GOOGLE_GEMINI_BASE_URL: provider.geminiBaseUrl };
  return { received, env, flags: ['--upstream', `tools=${provider.url}/tools`] };
}
