// Decodes etcd's `StatusResponse`. The etcd3 package does not know the quota, which etcd reports since version 3.6.

import { BinaryReader } from '@bufbuild/protobuf/wire';

/** The status of one etcd member. */
export type EtcdStatus = {
  /** The size of the database file, which is what the quota limits. */
  readonly sizeBytes: number;
  /** The storage quota; 0 if the member does not report it. */
  readonly quotaBytes: number;
  /** The active alarms, and other errors. */
  readonly errors: readonly string[];
};

export const STATUS_PATH = '/etcdserverpb.Maintenance/Status';

/** Field numbers in etcd's api/etcdserverpb/rpc.proto. */
const FIELDS = { dbSize: 3, errors: 8, dbSizeQuota: 12 } as const;

export function readStatus(bytes: Uint8Array): EtcdStatus {
  const status = { sizeBytes: 0, quotaBytes: 0, errors: [] as string[] };
  const reader = new BinaryReader(bytes);
  while (reader.pos < reader.len) {
    const [field, type] = reader.tag();
    if (field === FIELDS.dbSize) status.sizeBytes = Number(reader.int64());
    else if (field === FIELDS.dbSizeQuota) status.quotaBytes = Number(reader.int64());
    else if (field === FIELDS.errors) status.errors.push(reader.string());
    else reader.skip(type);
  }
  return status;
}
