// The sources of usage history: a state folder, a running sidecar or a control plane.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { HistoryQuery, HistoryRow } from '../../core/history/usage-history.ts';
import type { OpenJob } from '../../core/late/open-job.ts';
import { ROUTES } from '../../lib/admin/admin.ts';
import { adminClient, fetchUsage } from '../../lib/admin/client.ts';
import { HISTORY_FILE, openHistory } from '../../lib/history/sqlite-history.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { listOpenJobs } from '../../sidecar/late/sqlite-late-store.ts';

export type HistorySource = {
  /** How messages refer to the source, such as `in DIR` or `at URL`. */
  readonly name: string;
  /** A hint about other sources, shown if this one has no calls. */
  readonly elsewhere?: string;
  /**
   * Returns the matching usage rows.
   *
   * @throws Problem if the source cannot be read. The message includes the fix.
   */
  query(query: HistoryQuery): Promise<readonly HistoryRow[]>;
  /**
   * Lists unfinished jobs.
   *
   * @throws Problem on failure, for example if the source runs an older version.
   */
  openJobs(): Promise<readonly OpenJob[]>;
};

/** The history in a state folder. A missing file is not created. */
export function folderHistory(folder: string): HistorySource {
  const file = join(folder, HISTORY_FILE);
  return {
    name: `in ${folder}`,
    elsewhere:
      'For flyball serve, pass its --state DIR or --url URL. For a control plane, pass --control URL.',
    query: async (query) => {
      if (!existsSync(file)) return [];
      const history = openHistory(file);
      return history.query(query).finally(() => history.close());
    },
    openJobs: async () => listOpenJobs(folder),
  };
}

/** The history of a control plane, at the health address of a replica. */
export function controlHistory(control: URL, timeoutMs?: number): HistorySource {
  const elsewhere =
    'A hub does not record calls: run flyball top with the same --control to see spend by cluster.';
  const { usage, openJobs } = adminClient(control, timeoutMs);
  return { name: 'in the control plane', elsewhere, query: usage, openJobs };
}

/** The history of a running `flyball serve` or `flyball run`. */
export function sidecarHistory(sidecar: URL, timeoutMs?: number): HistorySource {
  return {
    name: `at ${sidecar.origin}`,
    openJobs: adminClient(new URL('/', sidecar)).openJobs,
    query: async (query) => {
      const fetched = await fetchUsage(new URL('/', sidecar), query, timeoutMs);
      if (fetched.kind === 'answered') return ROUTES.usage.parseBody(fetched.body, query, sidecar);
      const cause =
        fetched.kind === 'unavailable'
          ? 'is not responding: check that flyball serve is running at that address'
          : 'returned no usage history: see its terminal output, or use --control URL if it is connected to a control plane';
      throw new Problem('UNAVAILABLE', `${sidecar.origin} ${cause}`);
    },
  };
}
