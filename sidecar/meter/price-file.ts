// Reads a sidecar's price table: the built-in list prices, or a file that extends or replaces them.

import { parsePriceTable } from '../../core/price/parse-price-table.ts';
import type { PriceTable } from '../../core/price/price-table.ts';
import { LIST_DATE, listPrices } from '../../core/price/prices.ts';
import { SELLER_PRICES } from '../../core/price/seller-prices.ts';
import { oddCharacterHint } from '../../runtime/odd-character.ts';
import { Problem } from '../../runtime/problem.ts';
import { jsonHint } from '../../runtime/syntax-hint.ts';
import { readTextFile, toPlainText } from '../../runtime/text-file.ts';

/**
 * Reads the table in this file; undefined = the built-in one. Throws a Problem (INVALID) if it is not a price table.
 */
export async function readPrices(file: string | undefined): Promise<PriceTable> {
  if (file === undefined) return builtInPrices();
  const text = await readTextFile(file).catch((error: unknown) => {
    const isMissing = (error as { code?: unknown }).code === 'ENOENT';
    throw new Problem(
      'INVALID',
      `the price table ${file} ${isMissing ? 'does not exist' : 'cannot be read'}`,
      error,
    );
  });
  return parsePrices(text, file);
}

/** Like `readPrices`, for the text of such a file. `name` names its origin in error messages. */
export function parsePrices(written: string, name: string): PriceTable {
  const text = toPlainText(written);
  let raw: unknown;
  try {
    raw = JSON.parse(text);
  } catch (error) {
    throw new Problem(
      'INVALID',
      `the price table ${name} cannot be read as JSON${jsonHint(text, error)}`,
      error,
    );
  }
  return parse(raw, name, builtInPrices(), oddCharacterHint(text));
}

let builtIn: PriceTable | undefined;

/** The list prices of this version, always as the same object. */
export function builtInPrices(): PriceTable {
  builtIn ??= parse(listPrices(), '(built in)');
  return builtIn;
}

/** The list prices of one seller; undefined if it has none. Each call parses them. */
export function sellerPrices(seller: string): PriceTable | undefined {
  const text = SELLER_PRICES[seller];
  return text === undefined ? undefined : parse({ date: LIST_DATE, models: JSON.parse(text) }, seller);
}

function parse(raw: unknown, name: string, extended?: PriceTable, hint = ''): PriceTable {
  const parsed = parsePriceTable(raw, extended);
  if (parsed.kind === 'valid') return parsed.table;
  const problems = parsed.problems.map(({ path, message }) => `${path}: ${message}`);
  throw new Problem('INVALID', `the price table ${name} is not valid${hint}:\n${problems.join('\n')}`);
}
