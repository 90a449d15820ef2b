// A hook that polls a route of the server.

import { signal } from '@preact/signals';
import { useEffect, useState } from 'preact/hooks';
import { isVisible } from './clock.ts';
import { type FetchResult, read, toUrl } from './request.ts';
import { readSession } from './session.ts';

const POLL_MS = 2_000;

export type Polled<Value> = {
  /** The last value received. It is kept during a reload and after a failed one. */
  readonly value: Value | undefined;
  /** The URL that `value` came from. */
  readonly url: string;
  /** When the server last confirmed the value, by the browser's clock. */
  readonly confirmedMs: number;
  /** The error of the last request; '' if it succeeded. */
  readonly problem: string;
};

const NOTHING = { value: undefined, url: '', confirmedMs: 0, problem: '' };
const round = signal(0);

/** Reloads all data on the screen immediately. */
export function refresh(): void {
  round.value += 1;
}

/** Reads a route now, and again every POLL_MS. Pauses while the tab is hidden. */
export function usePolled<Value>(path: string, parameters: Readonly<Record<string, string>>): Polled<Value> {
  const url = toUrl(path, parameters);
  const [polled, setPolled] = useState<Polled<Value>>(NOTHING);
  useEffect(() => {
    if (!isVisible.value) return;
    return poll<Value>(url, (reply) => setPolled((before) => after(before, url, reply)));
  }, [url, isVisible.value, round.value]);
  return polled;
}

function after<Value>(before: Polled<Value>, url: string, reply: FetchResult<Value>): Polled<Value> {
  if (reply.kind === 'value') return { value: reply.value, url, confirmedMs: Date.now(), problem: '' };
  // Drop the value of another URL: it would look like the result for this one.
  return { ...(before.url === url ? before : NOTHING), problem: reply.detail };
}

/** Starts polling, and returns the function that stops it. */
function poll<Value>(url: string, take: (reply: FetchResult<Value>) => void): () => void {
  let timer: number | undefined;
  let isEnded = false;
  const ask = async (known?: FetchResult<Value>): Promise<void> => {
    const reply = await read(url, known);
    if (isEnded) return;
    // Poll all routes at the same moments, so that a table agrees with the headline above it.
    timer = setTimeout(() => void ask(reply), POLL_MS - (Date.now() % POLL_MS));
    take(reply);
    if (reply.kind === 'failed' && reply.status === 401) await readSession();
  };
  void ask();
  return () => {
    isEnded = true;
    clearTimeout(timer);
  };
}
