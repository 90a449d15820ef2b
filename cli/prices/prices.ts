// `flyball prices [MODEL]`: prints the prices of models.

import { toUsd } from '../../core/call/usd.ts';
import { type Price, type PriceTable, priceOf } from '../../core/price/price-table.ts';
import { createSimilarPrices, pricesOf } from '../../core/price/similar-price.ts';
import { Problem } from '../../runtime/problem.ts';
import { readPrices } from '../../sidecar/meter/price-file.ts';
import { SIDECAR_SETTINGS } from '../../sidecar/settings/settings.ts';
import { type Command, EXIT } from '../command/command.ts';
import { tableLines } from '../terminal/table.ts';

const TABLE = {
  prices: SIDECAR_SETTINGS.prices,
  unpricedModels: SIDECAR_SETTINGS.unpricedModels,
} as const;

/** Prints the price table that a sidecar with the same settings uses; exit code 1 for a model without a price. */
export const prices: Command<typeof TABLE> = {
  name: 'prices',
  summary: 'what models cost: the price table in use',
  usage: ['prices [MODEL] [--prices FILE]'],
  description:
    'Prints the prices by which run and serve count dollars: the built-in table with its date, or what FILE makes of it.\n' +
    'With MODEL it prints all prices of that model. If it has none, it names the model whose prices are used.',
  examples: [
    ['flyball prices gpt-5-mini', 'one model'],
    ['flyball prices --prices prices.json', 'is this file valid, and what does it say'],
  ],
  table: TABLE,
  run: async ({ settings, words, terminal }) => {
    const [model, ...others] = words;
    if (others.length > 0) {
      terminal.err('flyball prices: one MODEL at a time\n');
      return EXIT.usage;
    }
    let table: PriceTable;
    try {
      table = await readPrices(settings.prices);
    } catch (error) {
      if (!(error instanceof Problem)) throw error;
      terminal.err(`flyball prices: ${error.message}\n`);
      return EXIT.problems;
    }
    if (model === undefined) {
      terminal.out(`USD per million tokens on ${table.date}\n\n${listOf(table)}`);
      return EXIT.ok;
    }
    const own = priceOf(table, model);
    const similar =
      own === undefined && settings.unpricedModels === 'family'
        ? createSimilarPrices(table)(model)
        : undefined;
    const price = own ?? similar?.price;
    if (price === undefined) {
      terminal.err(
        `flyball prices: no price is known for ${JSON.stringify(model)}, and limits in dollars deny it: add it with --prices (docs/prices.md)\n`,
      );
      return EXIT.problems;
    }
    if (similar !== undefined)
      terminal.out(
        `not in the table: counts as ${similar.model}, the most expensive model of its family\n\n`,
      );
    terminal.out(detailsOf(model, price));
    return EXIT.ok;
  },
};

function listOf(table: PriceTable): string {
  const rows = pricesOf(table)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([model, price]) => [
      model,
      toUsd(price.inputMicrosPerMTok),
      toUsd(price.cachedInputMicrosPerMTok),
      toUsd(price.cacheWriteMicrosPerMTok),
      toUsd(price.hourCacheWriteMicrosPerMTok),
      toUsd(price.outputMicrosPerMTok),
    ]);
  const head = ['model', 'input', 'cache read', 'cache write', 'for an hour', 'output'];
  return lines(head, rows);
}

function detailsOf(model: string, price: Price): string {
  const { longContext, tierInputMicrosPerMTok: tiers, maxOutputTokens, maxInputTokens } = price;
  const rows = [
    ['a million input tokens', toUsd(price.inputMicrosPerMTok)],
    ['  read from a cache', toUsd(price.cachedInputMicrosPerMTok)],
    ['  written to a cache', toUsd(price.cacheWriteMicrosPerMTok)],
    ['  written to a cache for an hour', toUsd(price.hourCacheWriteMicrosPerMTok)],
    ['a million output tokens', toUsd(price.outputMicrosPerMTok)],
  ];
  if (longContext !== undefined) {
    const { aboveInputTokens, inputMicrosPerMTok, outputMicrosPerMTok } = longContext;
    rows.push([`input of calls with more than ${aboveInputTokens}`, toUsd(inputMicrosPerMTok)]);
    rows.push(['  and their output', toUsd(outputMicrosPerMTok)]);
  }
  for (const [tier, input] of tiers)
    rows.push([`input in tier ${tier}, all else in proportion`, toUsd(input)]);
  if (price.regionalSurchargePercent > 0)
    rows.push(['surcharge for one region', `${price.regionalSurchargePercent} %`]);
  if (price.webSearchMicros > 0) rows.push(['a web search', toUsd(price.webSearchMicros)]);
  if (price.fileSearchMicros > 0) rows.push(['a file search', toUsd(price.fileSearchMicros)]);
  if (maxInputTokens !== undefined) rows.push(['longest prompt, in tokens', String(maxInputTokens)]);
  if (maxOutputTokens !== undefined) rows.push(['longest answer, in tokens', String(maxOutputTokens)]);
  return lines([model, 'USD'], rows);
}

function lines(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return `${tableLines({ head, words: 1 }, rows).join('\n')}\n`;
}
