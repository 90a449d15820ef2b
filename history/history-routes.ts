// The route by which a process serves its usage history to programs on the same machine.

import { parseHistoryQuery } from '../core/history/parse-query.ts';
import type { HistoryQuery, HistoryReader } from '../core/history/usage-history.ts';
import type { PrivateRoutes } from '../runtime/health-server.ts';

const PATH = '/v1/history';

/** The path and query string for this history query. */
export function toHistoryPath(query: HistoryQuery): string {
  return `${PATH}?${new URLSearchParams({ query: JSON.stringify(query) })}`;
}

/** `GET /v1/history?query=JSON` answers a list of `HistoryRow`, or the outcome `invalid`. */
export function historyRoutes(history: HistoryReader): PrivateRoutes {
  return {
    views: {
      [PATH]: (parameters) => {
        const query = parseHistoryQuery(toData(parameters.get('query') ?? ''));
        return query === undefined ? { outcome: 'invalid' } : history.query(query);
      },
    },
  };
}

function toData(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
