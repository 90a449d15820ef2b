// A user's own prices, by model name.

import { bedrockNames, undated } from './model-names.ts';
import type { Price } from './price.ts';

/** A price, or the name of the model of the price list whose price applies, on whichever date. */
export type TableEntry = Price | string;

/** Made by `parsePriceTable`. */
export type PriceTable = {
  /** The day on which the prices were true, YYYY-MM-DD. */
  readonly date: string;
  readonly models: ReadonlyMap<string, TableEntry>;
  /** The names that ended in `*`, without it, the longest first. */
  readonly prefixes: readonly (readonly [prefix: string, entry: TableEntry])[];
  /** Models that are not in this table have the prices of the price list. Otherwise they have none. */
  readonly extendsList: boolean;
};

/**
 * The entry of a model as callers write it: its own, else that of the name without date, else the longest entry ending
 * in `*` that the name begins with, else that of one of its `bedrockNames`.
 */
export function entryOf({ models, prefixes }: PriceTable, model: string): TableEntry | undefined {
  return (
    models.get(model) ??
    models.get(undated(model)) ??
    prefixes.find(([prefix]) => model.startsWith(prefix))?.[1] ??
    bedrockNames(model).flatMap((name) => models.get(name) ?? [])[0]
  );
}
