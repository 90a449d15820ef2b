// Open jobs in etcd, below /flyball/v1/late/. Each value is JSON with a `format`.
//
//   jobs/NAMESPACE/KEY      an open job: core/jobs/parse-job.ts
//   closed/NAMESPACE/KEY    who closed it. It makes a repeated write harmless, and is deleted after a few minutes.
//   notes/NAMESPACE/KEY     a note of a sidecar, such as the summary of a batch's input
//   corrections/SHARD/ID    see operator/shards/correction-queue.ts

import { JOB_FORMAT } from '../../core/jobs/job.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { KEY_PREFIX, type StoreChange, type StoreEntry } from '../store/store.ts';

export type JobEntryKind = 'jobs' | 'closed' | 'notes';

/** The record of a closed job. */
type ClosedJob = { readonly decision: string; readonly claim: string; readonly hasCorrections: boolean };

/** Returns the key prefix for a namespace, or for all namespaces if none is given. */
export function prefixOf(kind: JobEntryKind, namespace?: string): string {
  return `${KEY_PREFIX}v1/late/${kind}/${namespace === undefined ? '' : `${encodeURIComponent(namespace)}/`}`;
}

/** Writes a note or the record of a closed job, with a timestamp for expiry. */
export function toDatedPut(
  key: string,
  fields: ClosedJob | { readonly note: string },
  wallMs: number,
): StoreChange {
  return {
    kind: 'put',
    key,
    value: JSON.stringify({ format: JOB_FORMAT, wallMs: Math.floor(wallMs), ...fields }),
  };
}

/** The fields of an entry that `toDatedPut` wrote. An entry of another format has none. */
export function readDated(entry: StoreEntry | undefined): Readonly<Record<string, unknown>> {
  const fields = parseJsonMap(entry?.value ?? '');
  return fields.format === JOB_FORMAT ? fields : {};
}
