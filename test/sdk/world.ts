// The servers that an SDK calls in a test.

import { sendCall } from '../send-call.ts';
import { type Governed, type GovernedOptions, startGoverned } from '../sidecar/governed.ts';
import type { WireTap } from './wire-tap.ts';

/** The API key of the SDK under test; the provider's meter identifies its calls by it. */
export const SDK_KEY = 'sdk';
const OTHER_KEY = 'other';

/** A sidecar with a provider behind it. */
export type World = {
  /** The sidecar's port. */
  readonly port: number;
  /** Calls of the SDK that reached the provider. */
  reached(): number;
  /** Runs before each request of the SDK reaches the sidecar. */
  onRequest?(): Promise<void>;
  /** An action to run while the SDK's call is in progress. */
  meanwhile?(tap: WireTap): Promise<void>;
  close(): Promise<void>;
};

/** Wraps a sidecar and its provider as a `World`. */
export function worldOf({ provider, sidecar, close }: Governed): World {
  return {
    port: sidecar.port,
    reached: () => reachedBy(provider.meter.report()),
    close,
  };
}

/** Counts the arrived calls that came from the SDK under test. */
export function reachedBy({ arrivals }: ReturnType<Governed['provider']['meter']['report']>): number {
  return arrivals.filter(({ account }) => account === SDK_KEY).length;
}

/** Starts a sidecar and a provider. */
export async function govern(options: GovernedOptions): Promise<World> {
  return worldOf(await startGoverned(options));
}

/** Like `govern`, but another caller exhausts the limit just before the SDK's first request, however late that is. */
export async function governUsedUp(policies: string): Promise<World> {
  const governed = await startGoverned({ policies });
  let usedUp: Promise<void> | undefined;
  return { ...worldOf(governed), onRequest: () => (usedUp ??= callOnce(governed)) };
}

/** Makes a call as another caller. */
export async function callOnce(
  { openaiBaseUrl }: Pick<Governed, 'openaiBaseUrl'>,
  headers: Readonly<Record<string, string>> = {},
  signal?: AbortSignal,
): Promise<void> {
  const response = await sendCall(
    `${openaiBaseUrl}/chat/completions`,
    { model: 'gpt-5-mini', messages: [{ role: 'user', content: 'hello' }] },
    { authorization: `Bearer ${OTHER_KEY}`, ...headers },
    signal,
  );
  await response.text();
  if (!response.ok) throw new Error(`the call of somebody else was answered ${response.status}`);
}
