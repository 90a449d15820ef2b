// The price table that a sidecar uses: the built-in list prices, a file that adds to them, or a file in their place.

import { readFile } from 'node:fs/promises';
import { parsePriceTable } from '../../core/price/parse-price-table.ts';
import type { PriceTable } from '../../core/price/price-table.ts';
import { LIST_PRICES } from '../../core/price/prices.ts';
import { Problem } from '../../runtime/problem.ts';

/** What editors on Windows write in front of a text. */
const BYTE_ORDER_MARK = /^\uFEFF/;

/** Reads the table in this file; undefined = the built-in one. Throws a Problem (INVALID) for what is no price table. */
export async function readPrices(file: string | undefined): Promise<PriceTable> {
  if (file === undefined) return builtInPrices();
  const text = await readFile(file, 'utf8').catch((error: unknown) => {
    const isMissing = (error as { code?: unknown }).code === 'ENOENT';
    throw new Problem(
      'INVALID',
      `the price table ${file} ${isMissing ? 'does not exist' : 'cannot be read'}`,
      error,
    );
  });
  return parsePrices(text, file);
}

/** The same of the text of such a file. `name` says in problems where it is from. */
export function parsePrices(text: string, name: string): PriceTable {
  let raw: unknown;
  try {
    raw = JSON.parse(text.replace(BYTE_ORDER_MARK, ''));
  } catch (error) {
    throw new Problem('INVALID', `the price table ${name} cannot be read as JSON`, error);
  }
  return parse(raw, name, builtInPrices());
}

/** The list prices of this version. */
export function builtInPrices(): PriceTable {
  return parse(LIST_PRICES, '(built in)');
}

function parse(raw: unknown, name: string, builtIn?: PriceTable): PriceTable {
  const parsed = parsePriceTable(raw, builtIn);
  if (parsed.kind === 'valid') return parsed.table;
  const problems = parsed.problems.map(({ path, message }) => `${path}: ${message}`);
  throw new Problem('INVALID', `the price table ${name} is not valid:\n${problems.join('\n')}`);
}
