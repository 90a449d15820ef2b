// The sources of usage history: a state folder, a running sidecar or a control plane.

import { join } from 'node:path';
import { sumAmounts } from '../../core/history/hour-sum.ts';
import type { HistoryQuery, HistoryRow } from '../../core/history/usage-history.ts';
import type { OpenJob } from '../../core/jobs/open-job.ts';
import type { PlanRow } from '../../core/subscriptions/plan-rows.ts';
import { type Admin, ROUTES } from '../../lib/admin/admin.ts';
import { adminClient, fetchUsage } from '../../lib/admin/client.ts';
import { isForeign, OTHER_ACCOUNT } from '../../lib/admin/view-client.ts';
import { HISTORY_FILE, openHistory } from '../../lib/history/sqlite-history.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { listOpenJobs } from '../../sidecar/jobs/sqlite-job-store.ts';
import { fetchViews } from '../machine/live-view.ts';
import {
  askAll,
  checkSupported,
  foldersOf,
  type Machine,
  type SidecarReply,
  savesIn,
} from '../machine/machine.ts';
import { listPlans } from '../machine/machine-plans.ts';

export type HistorySource = {
  /** How messages refer to the source, such as `in DIR` or `at URL`. */
  readonly name: string;
  /** A hint about other sources, shown if this one has no calls. */
  readonly elsewhere?: string;
  readonly lacksProjects?: true;
  /**
   * Returns the matching usage rows.
   *
   * @throws Problem if the source cannot be read. The message includes the fix.
   */
  query(query: HistoryQuery): Promise<readonly HistoryRow[]>;
  /** See `openSource`. Omitted if the source keeps nothing between queries. */
  readonly open?: (() => Promise<OpenSource>) | undefined;
  /**
   * Lists unfinished jobs.
   *
   * @throws Problem on failure.
   */
  openJobs(): Promise<readonly OpenJob[]>;
  /** Lists the current windows of subscription plans. Only a machine has them. Never rejects. */
  plans?(): Promise<readonly PlanRow[]>;
};

/** A source that stays open until it is disposed of. */
type OpenSource = Pick<HistorySource, 'query'> & AsyncDisposable;

/**
 * Opens a source for a series of queries. They all read the same files and processes, so a process that stops responding
 * makes a query fail, instead of being left out. Throws as `HistorySource.query` does.
 */
export async function openSource(source: HistorySource): Promise<OpenSource> {
  return source.open?.() ?? { query: (query) => source.query(query), [Symbol.asyncDispose]: async () => {} };
}

/** Derives single queries from `open`. */
function openedBy(open: () => Promise<OpenSource>): Pick<HistorySource, 'open' | 'query'> {
  return {
    open,
    query: async (query) => {
      await using source = await open();
      return await source.query(query);
    },
  };
}

/** The history in a state folder. A missing file is not created. */
export function folderHistory(folder: string): HistorySource {
  return {
    name: `in ${folder}`,
    elsewhere: 'For another state folder, pass --state DIR. For a control plane, pass --control URL.',
    ...openedBy(async () => {
      const history = openHistory(join(folder, HISTORY_FILE));
      return { query: (query) => history.query(query), [Symbol.asyncDispose]: () => history.close() };
    }),
    openJobs: async () => listOpenJobs(folder),
  };
}

/** Merges the history in the machine's folders with that of each process that saves none. `saved` reads a folder. */
export function machineHistory(machine: Machine, timeoutMs?: number, saved = folderHistory): HistorySource {
  const inFolder = foldersOf({
    ...machine,
    sidecars: machine.sidecars.filter(({ overlaps }) => !overlaps),
  }).map(saved);
  const findSources = async (): Promise<HistorySource[]> => {
    const replies = await probeSeparate(machine);
    checkSupported(replies.filter(({ sidecar }) => sidecar.pid === 0));
    const included = replies.filter((reply) => whyLeftOut(reply) === undefined);
    return [...inFolder, ...included.map(({ sidecar }) => sidecarHistory(sidecar.origin, timeoutMs))];
  };
  return {
    ...(inFolder[0] ?? { name: `at ${machine.sidecars[0]?.name}` }),
    ...openedBy(async () => {
      const sources = await Promise.all((await findSources()).map(openSource));
      const close = async () => void (await Promise.all(sources.map((each) => each[Symbol.asyncDispose]())));
      return { query: (query) => queryAll(sources, query), [Symbol.asyncDispose]: close };
    }),
    openJobs: async () =>
      (await Promise.all((await findSources()).map((source) => source.openJobs()))).flat(),
    plans: async () => listPlans(machine, await fetchViews(machine)),
  };
}

/** Sums the rows of several sources. Throws as `HistorySource.query` does. */
export async function queryAll(
  sources: readonly Pick<HistorySource, 'query'>[],
  query: HistoryQuery,
): Promise<HistoryRow[]> {
  const rows = (await Promise.all(sources.map((source) => source.query(query)))).flat();
  const groups = Map.groupBy(rows, (row) => JSON.stringify(query.by.map((name) => row[name])));
  return Array.from(groups.values(), (own) => ({ ...own[0], ...sumAmounts(own) }));
}

/** Returns a sentence for each process that `machineHistory` leaves out. */
export async function describeLeftOut(machine: Machine): Promise<string[]> {
  const leftOut = (await probeSeparate(machine)).filter(whyLeftOut);
  return leftOut.map(
    (reply) => reply.tooOld ?? `${reply.sidecar.name} is not included, because it ${whyLeftOut(reply)}`,
  );
}

function probeSeparate({ sidecars, folder }: Machine): Promise<SidecarReply[]> {
  const separate = sidecars.filter(
    (each) => (each.storage !== 'folder' || each.overlaps) && !savesIn(each, folder),
  );
  return askAll({ sidecars: separate }, '/v1/about');
}

function whyLeftOut({ sidecar: { storage, overlaps, origin, pid }, body }: SidecarReply): string | undefined {
  if (storage === 'control') return 'reports its usage to a control plane: see flyball usage --control URL';
  if (overlaps)
    return `has calls that another process recorded too: see flyball usage --url ${origin.origin}`;
  // The sidecar at --url is the only source, so its failure is an error.
  return body === undefined && pid !== 0 ? 'is not responding' : undefined;
}

/** The history of a control plane, at the health address of a replica. */
export function controlHistory(control: URL, timeoutMs?: number): HistorySource {
  const elsewhere =
    'A hub does not record calls: run flyball top with the same --control to see spend by cluster.';
  return {
    ...adminHistory('in the control plane', adminClient(control, { usageTimeoutMs: timeoutMs })),
    elsewhere,
  };
}

/** The history of the control plane behind `admin`. */
export function adminHistory(
  name: string,
  { usage, openJobs }: Pick<Admin, 'usage' | 'openJobs'>,
): HistorySource {
  return { name, lacksProjects: true, query: usage, openJobs };
}

/** The history of a running `flyball serve` or `flyball run`. */
export function sidecarHistory(sidecar: URL, timeoutMs?: number): HistorySource {
  const read: HistorySource['query'] = async (query) => {
    const fetched = await fetchUsage(new URL('/', sidecar), query, timeoutMs);
    if (fetched.kind === 'answered') return ROUTES.usage.parseBody(fetched.body, query, sidecar);
    if (isForeign(fetched)) throw new Problem('UNAVAILABLE', `${sidecar.origin} ${OTHER_ACCOUNT}`);
    const cause =
      fetched.kind === 'unavailable'
        ? 'is not responding: check that flyball serve is running at that address'
        : 'returned no usage history: see its terminal output, or use --control URL if it is connected to a control plane';
    throw new Problem('UNAVAILABLE', `${sidecar.origin} ${cause}`);
  };
  return {
    name: `at ${sidecar.origin}`,
    openJobs: adminClient(new URL('/', sidecar)).openJobs,
    query: read,
  };
}
