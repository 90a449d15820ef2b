// The sources of usage history: a state folder, a running sidecar or a control plane.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { replicaBody } from '../../admin/client.ts';
import { getView, type ViewResponse } from '../../admin/view-client.ts';
import { isMap } from '../../core/common/plain-value.ts';
import { AMOUNTS } from '../../core/history/hour-sum.ts';
import type { HistoryQuery, HistoryRow } from '../../core/history/usage-history.ts';
import { toHistoryPath } from '../../history/history-routes.ts';
import { HISTORY_FILE, openHistory } from '../../history/sqlite-history.ts';
import { Problem } from '../../runtime/problem.ts';

/** Summing the usage of a large cluster takes longer than any other view. */
const TIMEOUT_MS = 60_000;

const ASK_FOR_LESS = 'group by less, or ask for less time';

export type HistorySource = {
  /** The source in messages: `in DIR`, `at URL`. */
  readonly name: string;
  /** A hint about other sources, shown if this one has no calls. */
  readonly elsewhere?: string;
  /** Rejects with a Problem that says what to do. */
  query(query: HistoryQuery): Promise<readonly HistoryRow[]>;
};

/** The history in a state folder. A missing file is not created. */
export function folderHistory(folder: string): HistorySource {
  const file = join(folder, HISTORY_FILE);
  return {
    name: `in ${folder}`,
    elsewhere: 'For flyball serve give its --state DIR or --url URL, for a control plane --control URL.',
    query: async (query) => {
      if (!existsSync(file)) return [];
      const history = openHistory(file);
      return history.query(query).finally(() => history.close());
    },
  };
}

/** The history of a control plane, at the health address of a replica. */
export function controlHistory(control: URL, timeoutMs = TIMEOUT_MS): HistorySource {
  const bodyOf = (fetched: ViewResponse): unknown => {
    if (fetched.kind !== 'rejected' || fetched.status !== 500)
      return replicaBody(fetched, control, 'usage history');
    const causes = `either the answer has too many rows (${ASK_FOR_LESS}), or etcd does not answer`;
    throw new Problem(
      'UNAVAILABLE',
      `${control.origin} cannot give this usage: ${causes}. Its log says which`,
    );
  };
  return { name: 'at the control plane', query: (query) => fetchRows(control, query, bodyOf, timeoutMs) };
}

/** The history of a running `flyball serve` or `flyball run`. */
export function sidecarHistory(sidecar: URL, timeoutMs = TIMEOUT_MS): HistorySource {
  const bodyOf = (fetched: ViewResponse): unknown => {
    if (fetched.kind === 'answered') return fetched.body;
    const cause =
      fetched.kind === 'unavailable'
        ? 'gives no answer: does flyball serve run there?'
        : 'has no usage history to show: see its terminal, and for a sidecar of a control plane give --control URL';
    throw new Problem('UNAVAILABLE', `${sidecar.origin} ${cause}`);
  };
  return {
    name: `at ${sidecar.origin}`,
    query: (query) => fetchRows(new URL('/', sidecar), query, bodyOf, timeoutMs),
  };
}

async function fetchRows(
  base: URL,
  query: HistoryQuery,
  bodyOf: (fetched: ViewResponse) => unknown,
  timeoutMs: number,
): Promise<HistoryRow[]> {
  const fetched = await getView(base, toHistoryPath(query), timeoutMs);
  if (fetched.kind === 'unavailable' && fetched.isLate)
    throw new Problem(
      'UNAVAILABLE',
      `${base.origin} has not answered within ${timeoutMs / 1_000} s: ${ASK_FOR_LESS}`,
    );
  const body = bodyOf(fetched);
  const isRow = (row: unknown): row is HistoryRow =>
    isMap(row) &&
    AMOUNTS.every((name) => typeof row[name] === 'number') &&
    query.by.every((name) => (name === 'hourMs' ? isTime(row[name]) : typeof row[name] === 'string'));
  const isTime = (ms: unknown): boolean =>
    Number.isInteger(ms) && Number(ms) >= query.fromMs && Number(ms) < query.toMs;
  // Earlier versions do not send `guessedMicros`.
  const rows = Array.isArray(body) ? body.map((row) => ({ guessedMicros: 0, ...row })) : undefined;
  if (rows?.every(isRow)) return rows;
  throw new Problem('UNAVAILABLE', `${base.origin} did not answer with usage data: is it flyball?`);
}
