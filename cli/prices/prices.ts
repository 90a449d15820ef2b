// `flyball prices [MODEL]`: prints the prices of models.

import { MEDIA, type SoldUnit } from '../../core/call/usage.ts';
import { toUsd } from '../../core/call/usd.ts';
import { ANY_VARIANT, type Price, type PriceTable, priceOf } from '../../core/price/price-table.ts';
import { createSimilarPrices, pricesOf } from '../../core/price/similar-price.ts';
import { Problem } from '../../runtime/problem.ts';
import { boolean } from '../../runtime/setting-parsers.ts';
import { readPrices } from '../../sidecar/meter/price-file.ts';
import { SIDECAR_SETTINGS } from '../../sidecar/settings/settings.ts';
import { type Command, EXIT, type Invocation } from '../command/command.ts';
import { type OutputStyle, outStyle } from '../command/output-style.ts';
import { toJsonText } from '../terminal/json.ts';
import { tableLines } from '../terminal/table.ts';
import { toPriceJson } from './price-json.ts';

const TABLE = {
  prices: SIDECAR_SETTINGS.prices,
  unpricedModels: SIDECAR_SETTINGS.unpricedModels,
  json: {
    flag: '--json',
    parser: boolean(),
    default: 'false',
    doc: 'Print JSON, with the fields of a price file.',
  },
} as const;

/** Prints the price table that a sidecar with the same settings uses; exit code 1 for a model without a price. */
export const prices: Command<typeof TABLE> = {
  name: 'prices',
  summary: 'what models cost: the price table in use',
  group: 'policies',
  exitCodes: { 1: 'MODEL has no price, or FILE is not valid' },
  usage: ['prices [MODEL] [--prices FILE] [--json]'],
  description:
    'Prints the prices by which run and serve count dollars: the built-in table with its date, or what FILE makes of it.\n' +
    'With MODEL it prints all prices of that model. If it has none, it names the model whose prices are used.',
  examples: [
    ['flyball prices gpt-5-mini', 'one model'],
    ['flyball prices --prices prices.json', 'is this file valid, and what does it say'],
    ['flyball prices --json > prices.json', 'a copy of the table, to edit and give to --prices'],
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
    if (model !== undefined) return printModel(model, table, { settings, terminal });
    const sorted = pricesOf(table).toSorted(([a], [b]) => (a < b ? -1 : 1));
    if (settings.json) {
      const models = Object.fromEntries(sorted.map(([name, price]) => [name, toPriceJson(price)]));
      terminal.out(toJsonText({ date: table.date, models }));
    } else terminal.out(`USD per million tokens on ${table.date}\n\n${listOf(sorted, outStyle(terminal))}`);
    return EXIT.ok;
  },
};

/** Returns the exit code. */
function printModel(
  model: string,
  table: PriceTable,
  { settings, terminal }: Pick<Invocation<typeof TABLE>, 'settings' | 'terminal'>,
): number {
  const own = priceOf(table, model);
  const similar =
    own === undefined && settings.unpricedModels === 'family' ? createSimilarPrices(table)(model) : undefined;
  const price = own ?? similar?.price;
  if (price === undefined) {
    terminal.err(
      `flyball prices: no price is known for ${JSON.stringify(model)}, and limits in dollars deny it: add it with --prices (docs/prices.md)\n`,
    );
    return EXIT.problems;
  }
  if (settings.json) {
    const countsAs = similar?.model ?? null;
    terminal.out(toJsonText({ date: table.date, model, countsAs, price: toPriceJson(price) }));
    return EXIT.ok;
  }
  if (similar !== undefined)
    terminal.out(`not in the table: counts as ${similar.model}, the most expensive model of its family\n\n`);
  terminal.out(lines([model, 'USD'], detailRows(price), outStyle(terminal)));
  return EXIT.ok;
}

function listOf(sorted: ReturnType<typeof pricesOf>, style: OutputStyle): string {
  const rows = sorted
    .filter(([, price]) => !price.isWithoutTokens)
    .map(([model, price]) => [
      model,
      toUsd(price.inputMicrosPerMTok),
      toUsd(price.cachedInputMicrosPerMTok),
      toUsd(price.cacheWriteMicrosPerMTok),
      toUsd(price.hourCacheWriteMicrosPerMTok),
      toUsd(price.outputMicrosPerMTok),
    ]);
  const head = ['model', 'input', 'cache read', 'cache write', 'for an hour', 'output'];
  const units = sorted.flatMap(([model, price]) =>
    unitRows(price).map(([unit, usd]) => [`${model}: ${unit}`, usd]),
  );
  return (
    lines(head, rows, style) +
    (units.length === 0 ? '' : `\n${lines(['sold by the unit', 'USD'], units, style)}`)
  );
}

const UNIT_NAMES: Readonly<Record<SoldUnit, string>> = {
  character: 'a million characters',
  audioMs: 'an hour of audio',
  image: 'an image',
  videoSecond: 'a second of video',
};

function unitRows({ unitMicros = {} }: Price): [what: string, usd: string][] {
  return Object.entries(UNIT_NAMES).flatMap(([unit, name]) =>
    [...(unitMicros[unit as SoldUnit] ?? [])].map(([variant, micros]): [string, string] => [
      variant === ANY_VARIANT ? name : `${name}, ${variant}`,
      toUsd(micros),
    ]),
  );
}

function mediaRows({ media }: Price): string[][] {
  return MEDIA.flatMap((medium) => {
    const price = media?.[medium];
    if (price === undefined) return [];
    return [
      [`a million input tokens of ${medium}`, toUsd(price.inputMicrosPerMTok)],
      ['  read from a cache', toUsd(price.cachedInputMicrosPerMTok)],
      [`a million output tokens of ${medium}`, toUsd(price.outputMicrosPerMTok)],
    ];
  });
}

function detailRows(price: Price): string[][] {
  if (price.isWithoutTokens) return unitRows(price);
  const { longContext, tierInputMicrosPerMTok: tiers, maxOutputTokens, maxInputTokens } = price;
  const rows = [
    ['a million input tokens', toUsd(price.inputMicrosPerMTok)],
    ['  read from a cache', toUsd(price.cachedInputMicrosPerMTok)],
    ['  written to a cache', toUsd(price.cacheWriteMicrosPerMTok)],
    ['  written to a cache for an hour', toUsd(price.hourCacheWriteMicrosPerMTok)],
    ['a million output tokens', toUsd(price.outputMicrosPerMTok)],
    ...mediaRows(price),
    ...unitRows(price),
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
  return rows;
}

function lines(head: readonly string[], rows: readonly (readonly string[])[], style: OutputStyle): string {
  return `${tableLines({ head, words: 1 }, rows, style).join('\n')}\n`;
}
