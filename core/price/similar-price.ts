// A price for a model that the table does not know yet: new models come out faster than tables.

import { bedrockNames } from './bedrock-names.ts';
import { type Price, type PriceTable, priceOf } from './price-table.ts';

/** The price of another model, and its name. */
export type SimilarPrice = { readonly model: string; readonly price: Price };

/** Words that name a release stage, not a model. */
const STAGES = new Set(['exp', 'latest', 'preview']);

/** Words that name a model for one medium. Its prices say nothing about a model without that word. */
const SPECIAL = /^(?:audio|banana|image|live|omni|realtime|transcribe|translate|tts|whisper)$/;

/**
 * Finds the highest price in a model's family. The family is the models with the same words apart from version and date
 * (`gpt-7-mini` -> `gpt-5.4-mini`). Failing that, it is those with the longest common start (`claude-opus-6-max` -> any
 * opus). In a family, a model of the same size wins (`gpt-oss:20b` -> `gpt-oss-20b`). The part before a slash is the
 * seller; the same model without the seller is the best match. Undefined if no name begins with the same word.
 * Each search scans the whole table, so cache the result.
 */
export function createSimilarPrices(table: PriceTable): (model: string) => SimilarPrice | undefined {
  const dearestFirst = pricesOf(table)
    .map(([model, price]) => ({ similar: { model, price }, words: wordsOf(model), size: sizeOf(model) }))
    .sort((a, b) => costOf(b.similar.price) - costOf(a.similar.price));
  return (model) => {
    const name = model.slice(model.lastIndexOf('/') + 1);
    const same = name === model ? undefined : priceOf(table, name);
    if (same !== undefined) return { model: name, price: same };
    const words = wordsOf(name);
    const size = sizeOf(name);
    const ofSameSize = dearestFirst.filter((relative) => size !== undefined && relative.size === size);
    let nearest = 0;
    let found: SimilarPrice | undefined;
    for (const relative of [...ofSameSize, ...dearestFirst]) {
      const nearness = nearnessOf(words, relative.words);
      if (nearness <= nearest) continue;
      if (relative.words.some((word) => SPECIAL.test(word) && !words.includes(word))) continue;
      nearest = nearness;
      found = relative.similar;
    }
    return found;
  };
}

/** Every entry, those of the extended table last. */
export function pricesOf(table: PriceTable): readonly (readonly [model: string, price: Price])[] {
  const own = [...table.models, ...table.prefixes.map(([prefix, price]) => [`${prefix}*`, price] as const)];
  if (table.extended === undefined) return own;
  const names = new Set(own.map(([name]) => name));
  return [...own, ...pricesOf(table.extended).filter(([name]) => !names.has(name))];
}

/** `gpt-4o-mini-2024-07-18` -> gpt, mini. */
function wordsOf(name: string): readonly string[] {
  return (bedrockNames(name).at(-1) ?? name)
    .toLowerCase()
    .split(/[-_:@*]/)
    .filter((word) => /^[a-z]/.test(word) && !STAGES.has(word))
    .map((word) => word.replaceAll(/[\d.]+/g, ''));
}

/** The billions of parameters that a name states: `gpt-oss:20b` -> 20. */
function sizeOf(name: string): string | undefined {
  return /[-_:](\d+(?:\.\d+)?)b(?![a-z\d])/i.exec(name)?.[1];
}

/** The number of words that both names begin with; Infinity if all words are equal. */
function nearnessOf(words: readonly string[], others: readonly string[]): number {
  const apart = words.findIndex((word, place) => word !== others[place]);
  if (apart >= 0) return apart;
  return words.length === others.length && words.length > 0 ? Number.POSITIVE_INFINITY : words.length;
}

function costOf(price: Price): number {
  const outputs = Object.values(price.media ?? {}).map((medium) => medium.outputMicrosPerMTok);
  const units = Object.values(price.unitMicros ?? {}).flatMap((variants) => [...variants.values()]);
  return price.inputMicrosPerMTok + Math.max(price.outputMicrosPerMTok, ...outputs, ...units);
}
