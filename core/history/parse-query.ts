// Parses a query of the usage history that another process has sent.

import { isMap } from '../common/plain-value.ts';
import { DIMENSIONS } from './hour-sum.ts';
import type { HistoryQuery } from './usage-history.ts';

/** Parses a history query. Returns undefined if the data is invalid. */
export function parseHistoryQuery(data: unknown): HistoryQuery | undefined {
  if (!isMap(data)) return undefined;
  const { fromMs, toMs, by, where = {} } = data;
  const isQuery =
    Number.isSafeInteger(fromMs) &&
    Number.isSafeInteger(toMs) &&
    isTexts(by) &&
    by.every((name) => name === 'hourMs' || isDimension(name)) &&
    isMap(where) &&
    Object.entries(where).every(([name, values]) => isDimension(name) && isTexts(values));
  return isQuery ? ({ fromMs, toMs, by, where } as HistoryQuery) : undefined;
}

function isDimension(name: string): boolean {
  return DIMENSIONS.some((known) => known === name);
}

function isTexts(data: unknown): data is string[] {
  return Array.isArray(data) && data.every((each) => typeof each === 'string');
}
