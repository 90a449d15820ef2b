// Translates the prices in LiteLLM's `model_list` into entries of a price table (docs/reference/files.md#price-table).

import { isDeepStrictEqual } from 'node:util';
import { hasWildcard } from '../../core/policy/value/glob.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { parsePrices } from '../../sidecar/protocol/meter/price-file.ts';
import { AliasPrices } from './litellm-aliases.ts';
import { type DeploymentGroup, groupModels, settingOf } from './litellm-models.ts';
import type { SourceValue } from './source-value.ts';
import { type DraftPrice, type Translation, toWritten } from './translation.ts';

const FIELDS = {
  inputPerMTok: 'input_cost_per_token',
  outputPerMTok: 'output_cost_per_token',
  cachedInputPerMTok: 'cache_read_input_token_cost',
  cacheWritePerMTok: 'cache_creation_input_token_cost',
  hourCacheWritePerMTok: 'cache_creation_input_token_cost_above_1hr',
} as const;

const MILLION = 1_000_000;

/** A deployment's price and its source settings. `price` is undefined if it is missing or invalid. */
type OwnPrice = { readonly price: DraftPrice | undefined; readonly from: readonly SourceValue[] };

/**
 * Adds a price for each model name: the one that all of its deployments set, or else the list price of their models.
 * Call it after the limits have been added.
 */
export function translatePrices(config: SourceValue, translation: Translation): void {
  const aliases = new AliasPrices();
  for (const group of groupModels(config.field('model_list').children)) {
    const prices = group.deployments.map((deployment) => priceOf(deployment, translation));
    const from = prices.flatMap((each) => each.from);
    const price = prices[0]?.price;
    if (prices.some((each) => !isDeepStrictEqual(each.price, price))) {
      const fix = 'set the intended price in a price table (docs/reference/files.md#price-table)';
      translation.leaveOut(
        from,
        `the deployments of ${group.name} have different prices, but Flyball supports one price per model name: ${fix}`,
      );
    } else if (price !== undefined) addPrice(group, { price, from }, translation);
    else if (translation.needsPrices && !from.some(({ isSet }) => isSet))
      addAliasPrice(group, aliases, translation);
  }
}

function addAliasPrice(group: DeploymentGroup, aliases: AliasPrices, translation: Translation): void {
  const { name, deployments } = group;
  const alias = deployments[0]?.field('model_name');
  if (alias?.text !== name || hasWildcard(name)) return;
  const found = aliases.find(name, deployments);
  if ('problem' in found) translation.leaveOut([alias], found.problem);
  else addPrice({ ...group, models: [name] }, { price: found.entry, from: [alias] }, translation);
}

/** The text of a price table that adds these prices to the built-in ones. */
export function renderPrices(prices: ReadonlyMap<string, DraftPrice>): string {
  const date = new Date().toISOString().slice(0, 10);
  return `${JSON.stringify({ extends: 'built-in', date, models: Object.fromEntries(prices) }, null, 2)}\n`;
}

/** Returns a deployment's price. As in LiteLLM, explicit prices take precedence over `base_model`. */
function priceOf(deployment: SourceValue, translation: Translation): OwnPrice {
  const fields = Object.entries(FIELDS)
    .map(([field, key]) => ({ field, value: settingOf(deployment, key) }))
    .filter(({ value }) => value.isSet);
  if (fields.length === 0) {
    const base = settingOf(deployment, 'base_model');
    return { price: base.text?.split('/').at(-1), from: [base] };
  }
  const from = fields.map(({ value }) => value);
  const amounts = fields.flatMap(({ field, value }) => {
    const micros = translation.amountOf(value, 'USD', MILLION);
    return micros === undefined ? [] : [[field, toWritten('USD', micros)] as const];
  });
  const defaults: typeof amounts = isEmbedding(deployment) ? [['outputPerMTok', '0']] : [];
  const price = Object.fromEntries([...defaults, ...amounts]);
  if (amounts.length === fields.length && 'inputPerMTok' in price && 'outputPerMTok' in price)
    return { price, from };
  translation.leaveOut(
    from,
    `${FIELDS.inputPerMTok} and ${FIELDS.outputPerMTok} are required, and all price fields must be numbers`,
  );
  return { price: undefined, from };
}

function isEmbedding(deployment: SourceValue): boolean {
  return ['mode', 'model'].some((key) => /embed/i.test(settingOf(deployment, key).text ?? ''));
}

function addPrice(
  { models, match }: DeploymentGroup,
  { price, from }: OwnPrice & { readonly price: DraftPrice },
  translation: Translation,
): void {
  if (match.when !== undefined || match.upstreams !== undefined) {
    translation.leaveOut(
      from,
      'the wildcard would also set the price of other models: list each model by name',
    );
    return;
  }
  const problems = models.flatMap((model) => {
    const problem = findPriceProblem(model, price);
    if (problem === undefined) translation.addPrice(model, price, from);
    return problem === undefined ? [] : `for model "${model}", ${problem}`;
  });
  if (problems.length > 0) translation.leaveOut(from, problems.join('; '));
}

function findPriceProblem(model: string, price: DraftPrice): string | undefined {
  try {
    parsePrices(renderPrices(new Map([[model, price]])), 'draft');
    return undefined;
  } catch (error) {
    if (!(error instanceof Problem)) throw error;
    if (/\s/.test(model)) return 'names in a price table must not contain spaces';
    if (typeof price === 'string') return `Flyball has no price for ${price}`;
    return `the price would be invalid: ${error.message.split('\n').at(-1)}`;
  }
}
