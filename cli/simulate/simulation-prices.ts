// The prices of a simulation.

import type { Log } from '../../runtime/log.ts';
import { readPrices } from '../../sidecar/meter/price-file.ts';
import { createPriceLookup, type PriceLookup } from '../../sidecar/meter/price-lookup.ts';

const ignore = (): void => undefined;
const NO_LOG: Log = { debug: ignore, info: ignore, warn: ignore, error: ignore };

/** The prices of a sidecar with this `--prices`. Throws a Problem (INVALID) if the file is not a price table. */
export async function readSimulationPrices(file: string | undefined): Promise<PriceLookup> {
  return createPriceLookup(await readPrices(file), 'family', NO_LOG);
}
