// Parses a file published by genai-prices (schema version 2 or 3), and keeps only the fields that affect billing.

import { MICROS_PER_USD } from '../../call/unit.ts';
import { isMap } from '../../common/plain-value.ts';
import { MOST_MICROS } from '../price.ts';
import { PRICE_KEYS, parseTime } from './listed-price.ts';
import {
  type ConditionalPrices,
  type Constraint,
  type MatchRule,
  type PublishedAmount,
  type PublishedModel,
  type PublishedPrices,
  type PublishedProvider,
  toMatcher,
} from './published.ts';

/** A parsed provider. `unusable` maps the id of each skipped model to the reason. */
export type ReadProvider = PublishedProvider & { readonly unusable: ReadonlyMap<string, string> };

export type ReadPublished =
  | { readonly kind: 'read'; readonly providers: readonly ReadProvider[] }
  | { readonly kind: 'damaged'; readonly problem: string };

/** Thrown if the file violates its schema. */
class SchemaError extends Error {}
/** Thrown if a model uses a feature that a newer schema may allow but this version does not support. */
class UnsupportedError extends Error {}

const MAX_MODELS = 5_000;
const MAX_ITEMS = 100;
const MAX_RULE_DEPTH = 4;
const NAME = /^[ -~]{1,256}$/;
/** Fake names that resemble real ones. A rule that matches one of them would also match all future models. */
const NO_MODELS = ['', 'gpt-', 'claude-', 'gemini-', 'us.none.', 'eu.none.', 'global.none.'].flatMap(
  (start) =>
    [
      '',
      '-latest',
      '-v1:0',
      ...['2024', '2025', '2026', '2027'].flatMap((year) => [`-${year}0101`, `-${year}-01-01`]),
    ].map((end) => `${start}no-such-model${end}`),
);
const TEXT_RULES = ['equals', 'starts_with', 'ends_with', 'contains'];

/** Reads the providers with these ids, and ignores all others. */
export function readPublished(raw: unknown, ids: readonly string[]): ReadPublished {
  const providers = isMap(raw) ? raw.providers : raw;
  if (!Array.isArray(providers)) return { kind: 'damaged', problem: 'expected a list of providers' };
  try {
    const wanted = ids.flatMap((id) => providers.filter((each) => isMap(each) && each.id === id).slice(0, 1));
    if (wanted.length === 0)
      throw new SchemaError(`none of the expected providers was found: ${ids.join(', ')}`);
    return { kind: 'read', providers: wanted.map(readProvider) };
  } catch (error) {
    if (error instanceof SchemaError) return { kind: 'damaged', problem: error.message };
    throw error;
  }
}

function readProvider(raw: Readonly<Record<string, unknown>>): ReadProvider {
  const id = String(raw.id);
  const models: PublishedModel[] = [];
  const unusable = new Map<string, string>();
  for (const model of toList(raw.models, `the models of ${id}`, MAX_MODELS)) {
    const fields = toMap(model, `a model of ${id}`);
    const name = toName(fields.id, `the id of a model of ${id}`);
    try {
      models.push(readModel(name, fields));
    } catch (error) {
      if (error instanceof SchemaError) throw new SchemaError(`${id}/${name}: ${error.message}`);
      if (!(error instanceof UnsupportedError)) throw error;
      unusable.set(name, error.message);
    }
  }
  const what = `the fallback providers of ${id}`;
  const fallbacks = toList(raw.fallback_model_providers ?? [], what).map((each) => toName(each, what));
  return { id, fallback_model_providers: fallbacks, models, unusable };
}

function readModel(id: string, raw: Readonly<Record<string, unknown>>): PublishedModel {
  const match = readRule(raw.match, 0);
  if (NO_MODELS.some(toMatcher(match))) throw new UnsupportedError('its match rule accepts every model name');
  const prices = Array.isArray(raw.prices)
    ? toList(raw.prices, 'prices').map(readConditional)
    : readPrices(raw.prices);
  if (Array.isArray(prices) && prices.length === 0) throw new SchemaError('the list of prices is empty');
  const variants = toList(raw.price_variants ?? [], 'price_variants').map((variant) => {
    const when = Object.entries(toMap(toMap(variant, 'a variant').when, 'when'));
    const names = when.map(([key, value]) => [toName(key, 'when'), toName(value, 'when')]);
    return { when: Object.fromEntries(names), ...readConditional(variant) };
  });
  const window = raw.context_window;
  return {
    id,
    match,
    ...(typeof window === 'number' &&
      Number.isSafeInteger(window) &&
      window > 0 && { context_window: window }),
    prices,
    ...(variants.length > 0 && { price_variants: variants }),
  };
}

function readRule(raw: unknown, depth: number): MatchRule {
  const [[kind = '', value] = []] = Object.entries(toMap(raw, 'match'));
  if (TEXT_RULES.includes(kind)) return { [kind]: toName(value, 'match') } as MatchRule;
  if (kind === 'regex') return { regex: readPattern(toName(value, 'match')) };
  if ((kind !== 'or' && kind !== 'and') || depth === MAX_RULE_DEPTH)
    throw new UnsupportedError('its model name match rule is not supported');
  const rules = toList(value, 'match').map((each) => readRule(each, depth + 1));
  return kind === 'or' ? { or: rules } : { and: rules };
}

/**
 * Patterns run against caller-supplied names, so backtracking must be limited. In particular, groups may not repeat.
 */
function readPattern(pattern: string): string {
  const shape = pattern.replaceAll(/\\[^1-9k]|\[[^\]]*\]/g, 'x').replaceAll(/\(\?[:=!]/g, '(');
  const count = (of: RegExp): number => shape.match(of)?.length ?? 0;
  if (/\)[*+{]|\\/.test(shape) || count(/[*+,]/g) > 1 || count(/[?|]/g) > 8)
    throw new UnsupportedError('its model name pattern could be slow to evaluate');
  try {
    return new RegExp(pattern) && pattern;
  } catch {
    throw new UnsupportedError('its model name pattern is invalid');
  }
}

function readConditional(raw: unknown): ConditionalPrices {
  const { constraint, prices } = toMap(raw, 'a price entry');
  const isAlways = constraint === undefined || constraint === null;
  return { prices: readPrices(prices), ...(!isAlways && { constraint: readConstraint(constraint) }) };
}

function readConstraint(raw: unknown): Constraint {
  const {
    type: _type,
    start_date: date,
    start_time: start,
    end_time: end,
    ...others
  } = toMap(raw, 'a constraint');
  if (Object.keys(others).length > 0 || (date === undefined) === (start === undefined))
    throw new UnsupportedError('its prices have an unsupported constraint');
  if (typeof date === 'string' && /^\d{4}-\d\d-\d\d$/.test(date) && Number.isFinite(Date.parse(date)))
    return { start_date: date };
  if (
    typeof start === 'string' &&
    typeof end === 'string' &&
    Number.isFinite(parseTime(start) + parseTime(end))
  )
    return { start_time: start, end_time: end };
  throw new SchemaError('a price entry has an invalid date or time');
}

function readPrices(raw: unknown): PublishedPrices {
  const given = Object.entries(toMap(raw, 'prices')).filter(([, amount]) => amount !== null);
  const [unknown] = given.find(([key]) => !PRICE_KEYS.has(key)) ?? [];
  if (unknown !== undefined)
    throw new UnsupportedError(`its price field ${toName(unknown, 'a price').slice(0, 60)} is not supported`);
  return Object.fromEntries(given.map(([key, amount]) => [key, readAmount(amount, key)]));
}

function readAmount(raw: unknown, key: string): PublishedAmount {
  if (!isMap(raw)) return toUsd(raw, key);
  const tiers = toList(raw.tiers, key).map((tier) => {
    const { start, price } = toMap(tier, key);
    if (typeof start !== 'number' || !Number.isSafeInteger(start) || start < 0)
      throw new SchemaError(`a price tier of ${key} has an invalid start`);
    return { start, price: toUsd(price, key) };
  });
  return { base: toUsd(raw.base, key), tiers };
}

function toUsd(raw: unknown, key: string): number {
  if (typeof raw === 'number' && raw >= 0 && raw * MICROS_PER_USD < MOST_MICROS) return raw;
  throw new SchemaError(`${key} must be an amount from 0 to 1 million dollars`);
}

function toMap(raw: unknown, what: string): Readonly<Record<string, unknown>> {
  if (isMap(raw)) return raw;
  throw new SchemaError(`${what} must be an object`);
}

function toList(raw: unknown, what: string, most = MAX_ITEMS): readonly unknown[] {
  if (Array.isArray(raw) && raw.length <= most) return raw;
  throw new SchemaError(`${what} must be a list of at most ${most} items`);
}

function toName(raw: unknown, what: string): string {
  if (typeof raw === 'string' && NAME.test(raw)) return raw;
  throw new SchemaError(`${what} must be a string of 1 to 256 plain characters`);
}
