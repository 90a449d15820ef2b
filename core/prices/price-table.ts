// A user's own prices, by model name.

import { bedrockNames, undated } from './model-names.ts';
import type { Price } from './price.ts';

/**
 * A price, or the name of a model in the price list. In the latter case, that model's list price at the time applies.
 */
export type TableEntry = Price | string;

/** A validated price table, as returned by `parsePriceTable`. */
export type PriceTable = {
  /** The as-of date of the prices (YYYY-MM-DD). */
  readonly date: string;
  readonly models: ReadonlyMap<string, TableEntry>;
  /** The prefixes of the names that end in `*`, longest first. */
  readonly prefixes: readonly (readonly [prefix: string, entry: TableEntry])[];
  /** Whether models that are missing from this table fall back to the price list. */
  readonly extendsList: boolean;
};

/**
 * Looks up a model by its exact name, then its undated name, then the longest matching `*` prefix, then its
 * `bedrockNames`.
 */
export function entryOf({ models, prefixes }: PriceTable, model: string): TableEntry | undefined {
  return (
    models.get(model) ??
    models.get(undated(model)) ??
    prefixes.find(([prefix]) => model.startsWith(prefix))?.[1] ??
    bedrockNames(model).flatMap((name) => models.get(name) ?? [])[0]
  );
}
