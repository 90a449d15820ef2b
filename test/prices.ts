// Prices for tests. The date is fixed, so that results do not change when a new price takes effect.

import { PriceBook } from '../core/prices/list/price-book.ts';
import { BUILT_IN, PriceList } from '../core/prices/list/price-list.ts';
import type { PublishedModel } from '../core/prices/list/published.ts';
import type { Price } from '../core/prices/price.ts';
import type { Log } from '../lib/runtime/log.ts';
import { parsePrices } from '../sidecar/protocol/meter/price-file.ts';
import { Prices, type UnpricedModels } from '../sidecar/protocol/meter/prices.ts';
import { SILENT } from './silent-log.ts';
import { VirtualClock } from './time/virtual-clock.ts';

export const TODAY_MS = Date.parse('2026-12-27T12:00:00Z');

export const LIST = new PriceList(BUILT_IN);

/** The built-in prices, extended by a price file with these models. With `alone`, the file replaces them. */
export function bookOf(models?: object, alone?: 'alone'): PriceBook {
  const file = { date: '2026-01-31', ...(alone === undefined && { extends: 'built-in' }), models };
  return new PriceBook(LIST, models && parsePrices(JSON.stringify(file), 'own', LIST));
}

export function priceOf(book: PriceBook, model: string, seller?: string): Price | undefined {
  return book.find(model, seller)?.at(TODAY_MS);
}

/** The input price in dollars per million tokens. */
export function inputDollars(price: Price | undefined): number | undefined {
  return price && price.inputMicrosPerMTok / 1e6;
}

/** A sidecar's prices, and their clock. */
export function startPrices(book = bookOf(), unpriced: UnpricedModels = 'newest', log: Log = SILENT) {
  const clock = new VirtualClock(TODAY_MS);
  return { prices: new Prices({ book, unpriced }, clock, log), clock };
}

/** Returns a published price file with one provider's built-in models, transformed by `edit`. */
export function publishedFile(id: string, edit: (models: PublishedModel[]) => readonly object[]): object[] {
  return [{ id, models: edit([...(BUILT_IN.provider(id)?.models ?? [])]) }];
}

/** A published model with exactly this name. */
export function publishedModel(id: string, prices: object): object {
  return { id, match: { equals: id }, prices };
}

/** A published file in which gpt-5-mini costs `usd` per million input or output tokens. */
export function miniAt(usd: number): string {
  const prices = { input_mtok: usd, output_mtok: usd };
  const edit = (model: PublishedModel) =>
    model.id === 'gpt-5-mini' ? { ...model, prices: { ...model.prices, ...prices } } : model;
  return JSON.stringify(publishedFile('openai', (models) => models.map(edit)));
}
