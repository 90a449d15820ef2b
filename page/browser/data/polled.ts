// Figures that keep themselves fresh.

import { signal } from '@preact/signals';
import { useEffect, useState } from 'preact/hooks';
import { isVisible } from './clock.ts';
import { type Reply, read, toUrl } from './request.ts';
import { readSession } from './session.ts';

/** How often the overview and an agent are read, and how often lists. */
export const FAST_MS = 2_000;
export const SLOW_MS = 10_000;

export type Polled<Value> = {
  /** The last that came. It stays while the next is on its way, and when that fails. */
  readonly value: Value | undefined;
  /** What `value` answers. */
  readonly url: string;
  /** When the server last confirmed it, by the browser's clock. */
  readonly confirmedMs: number;
  /** Of the last request; '' where it was answered. */
  readonly problem: string;
};

const NOTHING = { value: undefined, url: '', confirmedMs: 0, problem: '' };
const round = signal(0);

/** Everything on the screen is read again at once. */
export function refresh(): void {
  round.value += 1;
}

/** Reads a route now, and `everyMs` after each answer; not while the tab is hidden. */
export function usePolled<Value>(
  path: string,
  parameters: Readonly<Record<string, string>>,
  everyMs: number,
): Polled<Value> {
  const url = toUrl(path, parameters);
  const [polled, setPolled] = useState<Polled<Value>>(NOTHING);
  useEffect(() => {
    if (!isVisible.value) return;
    return poll<Value>(url, everyMs, (reply) => setPolled((before) => after(before, url, reply)));
  }, [url, everyMs, isVisible.value, round.value]);
  return polled;
}

function after<Value>(before: Polled<Value>, url: string, reply: Reply<Value>): Polled<Value> {
  if (reply.kind === 'value') return { value: reply.value, url, confirmedMs: Date.now(), problem: '' };
  // Figures of another question would pass for the answer to this one.
  return { ...(before.url === url ? before : NOTHING), problem: reply.detail };
}

/** Gives the function that ends it. */
function poll<Value>(url: string, everyMs: number, take: (reply: Reply<Value>) => void): () => void {
  let timer: number | undefined;
  let isEnded = false;
  const ask = async (known?: Reply<Value>): Promise<void> => {
    const reply = await read(url, known);
    if (isEnded) return;
    timer = setTimeout(() => void ask(reply), everyMs);
    take(reply);
    if (reply.kind === 'failed' && reply.status === 401) await readSession();
  };
  void ask();
  return () => {
    isEnded = true;
    clearTimeout(timer);
  };
}
