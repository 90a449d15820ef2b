// Reads a user's price table, which extends or replaces the list prices.

import { BUILT_IN, PriceList } from '../../../core/prices/list/price-list.ts';
import { parsePriceTable } from '../../../core/prices/parse-price-table.ts';
import type { PriceTable } from '../../../core/prices/price-table.ts';
import { oddCharacterHint } from '../../../lib/runtime/odd-character.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { jsonHint } from '../../../lib/runtime/syntax-hint.ts';
import { readTextFile, toPlainText } from '../../../lib/runtime/text-file.ts';

/**
 * Reads the price table in this file, if one is given. Its entries may refer to the models in `list`.
 * @throws Problem (INVALID) if the file is not a valid price table.
 */
export async function readPriceTable(
  file: string | undefined,
  list: PriceList,
): Promise<PriceTable | undefined> {
  if (file === undefined) return undefined;
  const text = await readTextFile(file).catch((error: unknown) => {
    const isMissing = (error as { code?: unknown }).code === 'ENOENT';
    throw new Problem(
      'INVALID',
      `the price table ${file} ${isMissing ? 'does not exist' : 'cannot be read'}`,
      error,
    );
  });
  return parsePrices(text, file, list);
}

/** Like `readPriceTable`, for the text of such a file. `name` names its origin in error messages. */
export function parsePrices(written: string, name: string, list = new PriceList(BUILT_IN)): PriceTable {
  const text = toPlainText(written);
  let raw: unknown;
  try {
    raw = JSON.parse(text);
  } catch (error) {
    throw new Problem('INVALID', `the price table ${name} is not valid JSON${jsonHint(text, error)}`, error);
  }
  const parsed = parsePriceTable(raw, (model) => list.find(model) !== undefined);
  if (parsed.kind === 'valid') return parsed.table;
  const problems = parsed.problems.map(({ path, message }) => `${path}: ${message}`);
  throw new Problem(
    'INVALID',
    `the price table ${name} is not valid${oddCharacterHint(text)}:\n${problems.join('\n')}`,
  );
}
