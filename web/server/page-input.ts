// Parses web UI requests. Each function throws a Problem (INVALID) that names the field and the expected format.

import { createHash } from 'node:crypto';
import { REMEMBER_SCOPES } from '../../core/approvals/approval.ts';
import { MAX_ID_LENGTH } from '../../core/call/call.ts';
import { isTimeZone } from '../../core/common/calendar.ts';
import { isMap } from '../../core/common/plain-value.ts';
import { parseTimestamp } from '../../core/common/timestamp.ts';
import { type Now, parseSpan } from '../../core/history/time-span.ts';
import type { VerdictRequest } from '../../core/page/action-api.ts';
import { GROUPINGS, ORDERS, parseGrouping } from '../../core/page/page-api.ts';
import type { RowsQuery } from '../../core/page/spend-table.ts';
import { reaches, type ViewerContext, type ZonedMoment } from '../../core/page/viewer-context.ts';
import { MAX_REASON_LENGTH, type Stop } from '../../core/policy/stop-rule.ts';
import { MAX_STEPS } from '../../core/policy/value/amount.ts';
import { hasWildcard } from '../../core/policy/value/glob.ts';
import { isOneLine, toPrintable } from '../../lib/runtime/printable.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { Viewer } from './access.ts';

export type Body = Readonly<Record<string, unknown>>;

const LATEST_MS = Date.UTC(9999, 0);

/**
 * Parses the viewer's context from the query.
 *
 * @throws Problem (FORBIDDEN) for a namespace that the viewer may not read.
 */
export function parseContext({ reads, acts }: Viewer, query: URLSearchParams, wallMs: number): ViewerContext {
  const namespace = query.get('namespace') || undefined;
  if (namespace !== undefined && !reaches(reads, namespace))
    throw new Problem('FORBIDDEN', 'You do not have permission to read this namespace: choose another.');
  return {
    reads,
    acts,
    ...parseMoment(query, wallMs),
    toId,
    shown: namespace === undefined ? reads : new Set([namespace]),
  };
}

/** @throws Problem (INVALID) for an unknown time zone. */
export function parseMoment(query: URLSearchParams, wallMs: number): ZonedMoment {
  const timeZone = query.get('timeZone') || 'UTC';
  // Accept only time zone names. Temporal also accepts offsets and full timestamps, which would let a day start at any
  // minute.
  if (!/^[A-Za-z][\w/+-]{0,63}$/.test(timeZone) || !isTimeZone(timeZone))
    throw invalid('timeZone', 'the name of a time zone, such as Europe/Berlin');
  return { wallMs, timeZone };
}

export function parseOffset(query: URLSearchParams): number {
  const after = query.get('after') || '0';
  if (!/^\d{1,9}$/.test(after)) throw invalid('after', 'the cursor returned with the previous page');
  return Number(after);
}

export function parseRowsQuery(query: URLSearchParams, now: Now): RowsQuery {
  const wanted = query.get('order') || '-month';
  const by = parseGrouping(query.get('by') || 'agent');
  const order = ORDERS.find((each) => each === wanted.replace(/^-/, ''));
  if (by === undefined) throw invalid('by', `one of ${GROUPINGS.join(', ')}, or a part such as label:team`);
  if (order === undefined)
    throw invalid('order', `one of ${ORDERS.join(', ')}, prefixed with - for descending order`);
  return {
    by,
    order,
    isDescending: wanted !== order,
    search: query.get('q') ?? '',
    range: parseRange(query, now),
    offset: parseOffset(query),
  };
}

function parseRange(query: URLSearchParams, now: Now): RowsQuery['range'] {
  const [first, last] = ['from', 'to'].map((field) => {
    const text = query.get(field);
    const span = text ? parseSpan(text, now) : undefined;
    if (text && span === undefined) throw invalid(field, 'a date such as 2026-12-01');
    return span;
  });
  if (first === undefined && last === undefined) return undefined;
  const range = { fromMs: first?.fromMs ?? 0, toMs: last?.toMs ?? LATEST_MS };
  if (range.fromMs >= range.toMs) throw new Problem('INVALID', 'The date range ends before it begins.');
  return range;
}

export function parseAgent(name: string): string {
  if (name.length <= MAX_ID_LENGTH) return name;
  throw new Problem('INVALID', `An agent name must be at most ${MAX_ID_LENGTH} characters.`);
}

export function parseVerdict({ allow, amount, remember }: Body): VerdictRequest {
  if (typeof allow !== 'boolean') throw invalid('allow', 'true or false');
  const scope = REMEMBER_SCOPES.find((each) => each === remember);
  if (remember !== undefined && (scope === undefined || amount !== undefined))
    throw invalid('remember', '"session" or "always", without "amount"');
  if (scope !== undefined) return { allow, remember: scope };
  return amount === undefined ? { allow } : { allow, amount: parseSteps(amount) };
}

export function parseSteps(amount: unknown): number {
  if (typeof amount === 'number' && Number.isInteger(amount) && amount > 0 && amount <= MAX_STEPS)
    return amount;
  throw invalid('amount', 'an integer from 1 to 10^15 (for USD, in millionths of a dollar)');
}

export function parseStop({ on, until = null, reason = '' }: Body, wallMs: number): Omit<Stop, 'by'> {
  const { namespace, agent } = isMap(on) ? on : {};
  if (!isName(namespace) || !isName(agent))
    throw invalid('on', 'the "namespace" and the "agent" of one agent, without * or ?');
  const untilMs = until === null ? Number.POSITIVE_INFINITY : (parseTimestamp(until) ?? 0);
  if (untilMs <= wallMs || (until !== null && untilMs > LATEST_MS))
    throw invalid('until', 'a future time in ISO 8601 format, or null for no expiry');
  if (typeof reason !== 'string' || !isOneLine(reason, MAX_REASON_LENGTH))
    throw invalid('reason', `one line of at most ${MAX_REASON_LENGTH} printable characters`);
  return { target: { namespace, agent }, untilMs, reason };
}

/** Decodes a path segment. */
export function parseSegment(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    throw new Problem('INVALID', 'The path contains invalid percent-encoding: encode a literal % as %25.');
  }
}

/** See `ViewerContext.toId`. */
export function toId(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 24);
}

function isName(name: unknown): name is string {
  return (
    typeof name === 'string' && name !== '' && toPrintable(name, MAX_ID_LENGTH) === name && !hasWildcard(name)
  );
}

function invalid(field: string, form: string): Problem {
  return new Problem('INVALID', `"${field}" must be ${form}.`);
}
