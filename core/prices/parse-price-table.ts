// Parses the JSON document of a price table: returns a valid table, or all its problems at once.

import { MEDIA, type SoldUnit } from '../call/usage.ts';
import { parseUsd } from '../call/usd.ts';
import { isMap } from '../common/plain-value.ts';
import { toFix } from '../common/spelling.ts';
import type { PolicyProblem } from '../policy/policy.ts';
import { shortJson } from '../policy/problem.ts';
import { spellAmounts } from '../policy/value/amount.ts';
import {
  ANY_VARIANT,
  type LongContextRates,
  type MediumRates,
  MOST_MICROS,
  type Price,
  type Rates,
  scaleRates,
  scaleTier,
  type TierPrice,
} from './price.ts';
import type { PriceTable, TableEntry } from './price-table.ts';

/** A validation error in a price table. `path` looks like `models["gpt-4o"].inputPerMTok`. */
export type PriceProblem = Omit<PolicyProblem, 'kind'>;

export type ParsedPriceTable =
  | { readonly kind: 'valid'; readonly table: PriceTable }
  | { readonly kind: 'invalid'; readonly problems: readonly PriceProblem[] };

const DAY = /^\d{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01])$/;
const MODEL_NAME = /^(?:\*|[!-)+-~]{1,255}\*?)$/;
const MOST_OUTPUT_TOKENS = 100_000_000;
const MOST_INPUT_TOKENS = 1_000_000_000;
const MOST_PERCENT = 1_000;
const MOST_MODELS = 10_000;

/** The only valid value of `extends`. */
const BUILT_IN = 'built-in';

const TABLE_FIELDS = ['date', 'extends', 'models'];
/** The field with the price of each unit. */
const UNIT_FIELDS: Readonly<Record<SoldUnit, string>> = {
  character: 'perMCharacters',
  audioMs: 'perAudioHour',
  image: 'perImage',
  videoSecond: 'perVideoSecond',
};
const MEDIUM_FIELDS = ['inputPerMTok', 'cachedInputPerMTok', 'outputPerMTok'];
const PRICE_FIELDS = [
  'inputPerMTok',
  'cachedInputPerMTok',
  'cacheWritePerMTok',
  'hourCacheWritePerMTok',
  'outputPerMTok',
  'longContext',
  'tierInputPerMTok',
  'regionalSurchargePercent',
  'perWebSearch',
  'perFileSearch',
  'maxOutputTokens',
  'maxInputTokens',
  ...MEDIA,
  ...Object.values(UNIT_FIELDS),
];
const LONG_CONTEXT_FIELDS = ['aboveInputTokens', 'inputPerMTok', 'outputPerMTok'];

type RawObject = Readonly<Record<string, unknown>>;

/**
 * Parses `{ date, extends?, models: { NAME: PRICE } }`, as described in docs/reference/files.md#price-table. Prices are
 * decimal strings in USD per million tokens, with at most six decimals. Cache prices default to the input price. The
 * one-hour cache write price defaults to the cache write price. NAME is a model name as callers write it, or a prefix
 * that ends in `*`. PRICE may instead name another model with the same price. That model must be in this table, or,
 * with `extends: built-in`, be accepted by `isListed`.
 */
export function parsePriceTable(raw: unknown, isListed: (model: string) => boolean): ParsedPriceTable {
  const reader = new PriceReader();
  const table = reader.table(raw, isListed);
  return table === undefined || reader.problems.length > 0
    ? { kind: 'invalid', problems: reader.problems }
    : { kind: 'valid', table };
}

/** Parses a price table and collects its problems. Invalid parts are returned as undefined. */
class PriceReader {
  readonly problems: PriceProblem[] = [];

  table(raw: unknown, isListed: (model: string) => boolean): PriceTable | undefined {
    if (!isMap(raw)) return this.#wrong('', raw, 'must be an object with the fields date and models');
    this.#onlyFields('', raw, TABLE_FIELDS);
    const date = this.#date(raw.date);
    if (raw.extends !== undefined && raw.extends !== BUILT_IN)
      this.#wrong('extends', raw.extends, `must be "${BUILT_IN}"; omit it to replace the built-in table`);
    const extendsList = raw.extends === BUILT_IN;
    const rawModels = raw.models;
    if (!isMap(rawModels)) {
      return this.#wrong('models', rawModels, 'must be an object that maps model names to prices');
    }
    const names = Object.keys(rawModels);
    if (names.length > MOST_MODELS)
      return this.#wrong('models', names.length, `must have at most ${MOST_MODELS} model names`);
    const prices = this.#models(rawModels, (name) => extendsList && isListed(name));
    const prefixes = [...prices]
      .filter(([name]) => name.endsWith('*'))
      .map(([name, price]) => [name.slice(0, -1), price] as const)
      .sort(([a], [b]) => b.length - a.length);
    const models = new Map([...prices].filter(([name]) => !name.endsWith('*')));
    return date === undefined ? undefined : { date, models, prefixes, extendsList };
  }

  #date(raw: unknown): string | undefined {
    if (typeof raw === 'string' && DAY.test(raw)) return raw;
    return this.#wrong('date', raw, 'must be the date of the prices, such as "2025-11-30"');
  }

  #models(raw: RawObject, isListed: (model: string) => boolean): ReadonlyMap<string, TableEntry> {
    const prices = new Map<string, Price>();
    const others = new Map<string, string>();
    for (const [name, value] of Object.entries(raw)) {
      if (!MODEL_NAME.test(name)) {
        this.#wrong(pathOf(name), name, 'must be a model name without spaces; * is allowed only at the end');
      } else if (typeof value === 'string') {
        others.set(name, value);
      } else {
        const price = this.#model(pathOf(name), value);
        if (price !== undefined) prices.set(name, price);
      }
    }
    return new Map<string, TableEntry>([
      ...prices,
      ...this.#sameAs(others, (name) => prices.get(name) ?? (isListed(name) ? name : undefined)),
    ]);
  }

  /** Resolves the entries whose price is the name of another model. */
  #sameAs(
    others: ReadonlyMap<string, string>,
    find: (name: string) => TableEntry | undefined,
  ): readonly (readonly [name: string, entry: TableEntry])[] {
    return [...others].flatMap(([name, other]) => {
      const price = find(other);
      if (price !== undefined) return [[name, price] as const];
      this.#wrong(
        pathOf(name),
        other,
        'must be an object with prices, or the name of a model that has prices',
      );
      return [];
    });
  }

  #model(path: string, raw: unknown): Price | undefined {
    if (!isMap(raw)) return this.#wrong(path, raw, 'must be an object with inputPerMTok and outputPerMTok');
    this.#onlyFields(path, raw, PRICE_FIELDS);
    const units = this.#units(path, raw);
    const isWithoutTokens = units && raw.inputPerMTok === undefined && raw.outputPerMTok === undefined;
    const tokens = isWithoutTokens ? { ...raw, inputPerMTok: '0', outputPerMTok: '0' } : raw;
    const text = this.#text(path, tokens);
    const rates = text && { ...text, ...this.#media(path, raw, text) };
    const longContext = this.#longContext(`${path}.longContext`, raw.longContext, rates);
    const standard = rates && { ...rates, longContext };
    const webSearchMicros = this.#priceOr(0, path, raw, 'perWebSearch') ?? 0;
    const rest = {
      tiers: this.#tiers(`${path}.tierInputPerMTok`, raw.tierInputPerMTok, standard),
      regionalSurchargePercent: this.#count(path, raw, 'regionalSurchargePercent', MOST_PERCENT) ?? 0,
      webSearchMicros,
      mapsSearchMicros: webSearchMicros,
      fileSearchMicros: this.#priceOr(0, path, raw, 'perFileSearch') ?? 0,
      maxOutputTokens: this.#count(path, raw, 'maxOutputTokens', MOST_OUTPUT_TOKENS),
      maxInputTokens: this.#count(path, raw, 'maxInputTokens', MOST_INPUT_TOKENS),
    };
    if (rates?.inputMicrosPerMTok === 0 && longContext.length + rest.tiers.size > 0) {
      const message =
        'must be greater than 0 when longContext or tierInputPerMTok is set, because they scale with it';
      return this.#wrong(`${path}.inputPerMTok`, tokens.inputPerMTok, message);
    }
    return standard && { ...standard, ...rest, ...units, ...(isWithoutTokens && { isWithoutTokens }) };
  }

  #units(path: string, raw: RawObject): Pick<Price, 'unitMicros'> | undefined {
    const units = Object.entries(UNIT_FIELDS)
      .filter(([, field]) => raw[field] !== undefined)
      .map(([unit, field]) => [unit, this.#variants(path, raw, field)] as const);
    return units.length === 0 ? undefined : { unitMicros: Object.fromEntries(units) };
  }

  /** Parses either a single price, or an object with a price for each variant. */
  #variants(path: string, raw: RawObject, field: string): ReadonlyMap<string, number> {
    const value = raw[field];
    if (!isMap(value)) return new Map([[ANY_VARIANT, this.#price(path, raw, field) ?? 0]]);
    return new Map(
      Object.keys(value).map((name) => [name, this.#price(`${path}.${field}`, value, name) ?? 0]),
    );
  }

  #media(path: string, raw: RawObject, text: Rates): Pick<Price, 'media'> | undefined {
    const media = MEDIA.filter((name) => raw[name] !== undefined).map(
      (name) => [name, this.#medium(`${path}.${name}`, raw[name], text)] as const,
    );
    return media.length === 0 ? undefined : { media: Object.fromEntries(media) };
  }

  #medium(path: string, raw: unknown, text: Rates): MediumRates {
    if (!isMap(raw))
      return this.#wrong(path, raw, `must be an object with any of ${MEDIUM_FIELDS.join(', ')}`) ?? text;
    this.#onlyFields(path, raw, MEDIUM_FIELDS);
    const input = this.#priceOr(undefined, path, raw, 'inputPerMTok');
    const cachedInput = this.#priceOr(input, path, raw, 'cachedInputPerMTok');
    return {
      inputMicrosPerMTok: input ?? text.inputMicrosPerMTok,
      cachedInputMicrosPerMTok: cachedInput ?? text.cachedInputMicrosPerMTok,
      outputMicrosPerMTok: this.#priceOr(undefined, path, raw, 'outputPerMTok') ?? text.outputMicrosPerMTok,
    };
  }

  #text(path: string, raw: RawObject): Rates | undefined {
    const input = this.#price(path, raw, 'inputPerMTok');
    const output = this.#price(path, raw, 'outputPerMTok');
    const cachedInput = this.#priceOr(input, path, raw, 'cachedInputPerMTok');
    const cacheWrite = this.#priceOr(input, path, raw, 'cacheWritePerMTok');
    const hourCacheWrite = this.#priceOr(cacheWrite, path, raw, 'hourCacheWritePerMTok');
    if (
      input === undefined ||
      output === undefined ||
      cachedInput === undefined ||
      cacheWrite === undefined ||
      hourCacheWrite === undefined
    ) {
      return undefined;
    }
    return {
      inputMicrosPerMTok: input,
      cachedInputMicrosPerMTok: cachedInput,
      cacheWriteMicrosPerMTok: cacheWrite,
      hourCacheWriteMicrosPerMTok: hourCacheWrite,
      outputMicrosPerMTok: output,
    };
  }

  /**
   * Parses the long-context rates. Cache prices scale with the input price. Media prices scale with the input or output
   * price, as applicable.
   */
  #longContext(path: string, raw: unknown, rates: Rates | undefined): readonly LongContextRates[] {
    if (raw === undefined) return [];
    if (!isMap(raw))
      return this.#wrong(path, raw, `must be an object with ${LONG_CONTEXT_FIELDS.join(', ')}`) ?? [];
    this.#onlyFields(path, raw, LONG_CONTEXT_FIELDS);
    const above = this.#count(path, { aboveInputTokens: '', ...raw }, 'aboveInputTokens', MOST_INPUT_TOKENS);
    const input = this.#price(path, raw, 'inputPerMTok');
    const output = this.#price(path, raw, 'outputPerMTok');
    if (rates === undefined || above === undefined || input === undefined || output === undefined) return [];
    const factor = input / rates.inputMicrosPerMTok;
    const outputFactor = rates.outputMicrosPerMTok === 0 ? 1 : output / rates.outputMicrosPerMTok;
    const scaled = scaleRates(rates, [factor, factor, outputFactor]);
    return [{ ...scaled, outputMicrosPerMTok: output, aboveInputTokens: above }];
  }

  /** All prices of a tier scale with its input price. */
  #tiers(path: string, raw: unknown, standard: TierPrice | undefined): ReadonlyMap<string, TierPrice> {
    const tiers = new Map<string, TierPrice>();
    if (raw === undefined) return tiers;
    if (!isMap(raw))
      return (
        this.#wrong(path, raw, 'must be an object that maps service tier names to input prices') ?? tiers
      );
    for (const tier of Object.keys(raw)) {
      const input = this.#price(path, raw, tier);
      if (input === undefined || standard === undefined) continue;
      const factor = input / standard.inputMicrosPerMTok;
      tiers.set(tier, scaleTier(standard, [factor, factor, factor]));
    }
    return tiers;
  }

  #priceOr(otherwise: number | undefined, path: string, raw: RawObject, field: string): number | undefined {
    return raw[field] === undefined ? otherwise : this.#price(path, raw, field);
  }

  /** Parses a price in USD into micro-dollars, whether it is per million tokens, per search or per unit. */
  #price(path: string, raw: RawObject, field: string): number | undefined {
    const value = raw[field];
    const micros = typeof value === 'string' ? parseUsd(value) : undefined;
    if (micros !== undefined && micros < MOST_MICROS) return micros;
    return this.#wrong(
      `${path}.${field}`,
      value,
      `must be a price in USD${/PerMTok/.test(path + field) ? ' per million tokens' : ''}, less than 1 million, as a string with at most six decimal places, such as "2.50"${toFix(micros === undefined ? spellAmounts('USD', value) : [])}`,
    );
  }

  /** An integer; undefined if the field is absent. */
  #count(path: string, raw: RawObject, field: string, most: number): number | undefined {
    const value = raw[field];
    if (value === undefined) return undefined;
    if (typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= most) return value;
    return this.#wrong(`${path}.${field}`, value, `must be an integer no greater than ${most}`);
  }

  #onlyFields(path: string, raw: RawObject, fields: readonly string[]): void {
    for (const name of Object.keys(raw)) {
      if (fields.includes(name)) continue;
      const place = path === '' ? name.slice(0, 80) : `${path}.${name.slice(0, 80)}`;
      this.#wrong(place, raw[name], `is an unknown field: valid fields are ${fields.join(', ')}`);
    }
  }

  #wrong(path: string, value: unknown, message: string): undefined {
    this.problems.push({ path, value: value === undefined ? '' : shortJson(value), message });
    return undefined;
  }
}

function pathOf(name: string): string {
  return `models[${JSON.stringify(name.slice(0, 80))}]`;
}
