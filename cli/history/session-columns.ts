// The details of a session in tables, JSON and CSV.

import { toDuration } from '../../core/common/duration.ts';
import { toTimestamp } from '../../core/common/timestamp.ts';
import { type SessionDetails, toAgentLabel } from '../../core/history/session-details.ts';
import { toLocalMinute } from '../../core/history/time-span.ts';
import type { ReportGroup, ReportRow } from '../../core/history/usage-report.ts';

const CELLS = {
  project: ({ projects }) => projects.join(', '),
  agent: toAgentLabel,
  started: ({ firstMs }, timeZone) => (firstMs ? toLocalMinute(firstMs, timeZone) : ''),
  duration: ({ firstMs, lastMs }) => (firstMs ? toDuration(lastMs - firstMs) : ''),
  model: ({ models }) => models.join(', '),
} satisfies Record<string, (session: SessionDetails, timeZone: string) => string>;

type Title = keyof typeof CELLS;

type WordColumn = { readonly title: string; textOf(row: ReportRow): string };

/**
 * Returns the text columns before and after the numbers of a report's table: its groups, and the details that any of
 * its sessions has. A session's id goes after the numbers, so that a narrow terminal moves it out of the way.
 */
export function toWordColumns(
  groups: readonly ReportGroup[],
  rows: readonly ReportRow[],
  timeZone: string,
): Readonly<Record<'before' | 'after', readonly WordColumn[]>> {
  const toDetails = (...titles: Title[]): WordColumn[] =>
    titles
      .filter((title) => !groups.some((group) => group === title))
      .map(
        (title): WordColumn => ({
          title,
          textOf: ({ session }) => (session ? CELLS[title](session, timeZone) : ''),
        }),
      )
      .filter(({ textOf }) => rows.some(textOf));
  const details = toDetails('project', 'agent', 'started', 'duration');
  const named = groups.map((title, at): WordColumn => ({ title, textOf: ({ values }) => values[at] ?? '' }));
  const id = details.length > 0 ? named.splice(groups.indexOf('session'), 1) : [];
  return { before: [...named, ...details], after: [...toDetails('model'), ...id] };
}

/** The fields of JSON and CSV. Unknown times are null. */
export function toSessionFields(session: Partial<SessionDetails> = {}) {
  const { agents = [], clients = [], projects = [], models = [], firstMs = 0, lastMs = 0 } = session;
  return {
    agents,
    clients,
    projects,
    models,
    started: firstMs ? toTimestamp(firstMs) : null,
    lastActivity: firstMs ? toTimestamp(lastMs) : null,
    durationSeconds: firstMs ? Math.ceil((lastMs - firstMs) / 1_000) : null,
  };
}
