// Fetches the published prices once a day, for a standalone sidecar or for a control plane.

import { DAY_MS, HOUR_MS } from '../../core/common/time-units.ts';
import type { PriceChange } from '../../core/prices/list/draft.ts';
import type { Clock } from '../runtime/clock.ts';
import type { Log } from '../runtime/log.ts';
import type { Egress } from '../runtime/outbound/egress.ts';
import { fetchPrices, nameOfSource } from './fetch-prices.ts';
import { type PriceUpdate, unlessOutdated } from './price-update.ts';

/** Minimum interval between attempts. */
export const RETRY_MS = HOUR_MS;

/** Stores fetched prices for the processes that share them. */
export interface PriceKeeper {
  /** Returns the last stored update, if any. */
  read(): Promise<PriceUpdate | undefined>;
  /** Claims the next fetch. Resolves to false if another process tried recently. */
  claim(source: string): Promise<boolean>;
  save(update: PriceUpdate): Promise<void>;
}

export type DailyOptions = {
  readonly url: URL;
  readonly keeper: PriceKeeper;
  readonly clock: Clock;
  readonly log: Log;
  readonly egress: Egress;
};

/** Starts fetching prices in the background whenever an update is due. Returns a function that stops it. */
export function fetchDaily(options: DailyOptions): () => void {
  const closed = new AbortController();
  const tick = (): void => void fetchIfDue(options, closed.signal);
  const timer = options.clock.every(RETRY_MS, tick);
  tick();
  return () => {
    timer.cancel();
    closed.abort();
  };
}

/**
 * Fetches prices unless they were fetched from this URL within the last day. A failure is logged and changes nothing.
 */
export async function fetchIfDue(
  { url, keeper, clock, log, egress }: DailyOptions,
  signal: AbortSignal,
): Promise<void> {
  try {
    const saved = unlessOutdated(await keeper.read());
    const source = nameOfSource(url);
    // A fetch time in the future means that the clock was wrong.
    if (saved?.source === source && Math.abs(clock.wallMs() - saved.takenMs) < DAY_MS) return;
    if (!(await keeper.claim(source))) return;
    const { update, changes } = await fetchPrices(url, saved, { wallMs: clock.wallMs(), egress, signal });
    await keeper.save(update);
    logChanges(changes, log);
  } catch (error) {
    if (!signal.aborted)
      log.warn('failed to update prices: keeping the current prices and retrying in an hour', { error });
  }
}

function logChanges(changes: readonly PriceChange[], log: Log): void {
  for (const { model: name, kind, detail: value } of changes) {
    if (kind === 'refused') log.warn('rejected a published price', { name, value });
    else log.info(kind === 'added' ? 'added a price for a model' : 'a price has changed', { name, value });
  }
}
