// The prices of a simulation.

import { createClock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { Prices } from '../../sidecar/protocol/meter/prices.ts';
import { readPriceBook } from '../prices/price-book.ts';

const ignore = (): void => undefined;
const NO_LOG: Log = { debug: ignore, info: ignore, warn: ignore, error: ignore };

/**
 * Reads the prices that a sidecar would use today with this `--prices`.
 *
 * @throws Problem (INVALID) if the file is not a price table.
 */
export async function readSimulationPrices(file: string | undefined, env = process.env): Promise<Prices> {
  return new Prices(
    { book: await readPriceBook({ prices: file }, env), unpriced: 'newest' },
    createClock(),
    NO_LOG,
  );
}
