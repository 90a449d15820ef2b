// Formats limits and agent states for display.

import { dollarColumn } from '../../../core/call/dollars.ts';
import { toDuration } from '../../../core/common/duration.ts';
import { describeOwner } from '../../../core/page/key-words.ts';
import type { AgentState, Blocked, LimitRow } from '../../../core/page/page-api.ts';
import { exactAmount, figure, unitWord } from './amounts.ts';
import { clockTime } from './times.ts';

export const STATE_WORDS: Readonly<Record<AgentState, string>> = {
  running: 'Running',
  held: 'Held briefly',
  partly: 'Partly denied',
  denied: 'Denied',
  asks: 'Asks',
  stopped: 'Stopped',
  idle: 'Idle',
};

const WINDOWS: Readonly<Record<number, string>> = { 1: 'second', 60: 'minute', 3600: 'hour', 86400: 'day' };

/**
 * Formats a limit's key, such as `agent researcher, user lead`. Returns `each agent` if no key has been used yet, and
 * `everyone` for a single-bucket limit.
 */
export function keyWords(limit: LimitRow): string {
  return describeOwner(limit) || (limit.per.length === 0 ? 'everyone' : `each ${limit.per.join(' and ')}`);
}

/** Formats a limit's period or window: `today`, `this month`, `per hour`, `at a time`. */
export function spanWords({ period, windowSeconds }: LimitRow): string {
  if (period === 'Day') return 'today';
  if (period === 'Total') return 'in total';
  if (period !== null) return `this ${period.toLowerCase()}`;
  return windowSeconds === 0
    ? 'at a time'
    : `per ${WINDOWS[windowSeconds] ?? toDuration(1_000 * windowSeconds)}`;
}

/** Formats a quota, such as `$25.00` or `2M tokens`. */
export function quotaWords({ unit, quota }: LimitRow): string {
  return `${figure(unit, quota)} ${unit === 'USD' ? '' : unitWord(unit, quota)}`.trim();
}

/** Formats a limit's usage, such as `$24.87 of $25.00 today`. A rate refills all the time, so it shows what is left. */
export function usedWords(limit: LimitRow): string {
  const { unit, used, quota, left, period, windowSeconds } = limit;
  if (period === null && windowSeconds > 0)
    return `${figure(unit, Math.max(0, left))} available now, at ${quotaWords(limit)} ${spanWords(limit)}`;
  const amount = unit === 'USD' ? dollarColumn([used, quota])(used) : figure(unit, used);
  return `${amount} of ${quotaWords(limit)} ${spanWords(limit)}`;
}

/**
 * Whether a limit is full. A budget denies any call that would exceed it, so it can be effectively full while still
 * below its quota.
 */
export const isFull = ({ used, quota, isBlocking }: LimitRow): boolean => isBlocking || used >= 0.99 * quota;

/**
 * Describes when a limit runs out: `used up`, `blocking calls`, `runs out around 16:40`, or '' if it is expected to
 * last.
 */
export function endWords(limit: LimitRow, nowMs: number): string {
  if (limit.used >= limit.quota) return 'used up';
  if (isFull(limit)) return limit.isBlocking ? 'blocking calls' : 'almost used up';
  return limit.usedUpAt === null ? '' : `runs out around ${clockTime(limit.usedUpAt, nowMs)}`;
}

/** A fifth of a budget on top of its debt, or the smallest top-up that helps if that is more. */
export function suggestTopUp({ quota, topUp, left }: LimitRow): number {
  return Math.max(Math.ceil(Number((quota / 5).toPrecision(2))) - Math.min(0, left), topUp ?? 0);
}

/** Formats a blocked state, such as `Asks for $5.00`, `Denied` or `Stopped by Flyball`. */
export function blockedWords({ state, by, asks, count }: Blocked): string {
  if (state === 'asks') {
    const what = asks === null ? 'to call a tool' : `for ${exactAmount(asks.unit, asks.amount)}`;
    return `${count === 1 ? 'Asks' : 'Ask'} ${what}`;
  }
  if (by === null) return STATE_WORDS[state];
  if ('person' in by) return `${STATE_WORDS[state]} by ${by.person}`;
  return `${STATE_WORDS[state]} by ${'policy' in by ? 'a policy' : 'Flyball'}`;
}
