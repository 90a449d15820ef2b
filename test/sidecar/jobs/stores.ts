// Wraps both stores of open jobs in one interface. The control plane's store is reached through its request handler.

import { create } from '@bufbuild/protobuf';
import { onTestFinished } from 'vitest';
import { partsOfRule } from '../../../core/budgets/budget-name.ts';
import type { Correction } from '../../../core/budgets/correction.ts';
import type { JobStore } from '../../../core/jobs/job-store.ts';
import { shardOf } from '../../../core/lease/protocol/shard.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { serveJobRequest } from '../../../operator/jobs/job-requests.ts';
import { SharedJobs } from '../../../operator/jobs/shared-jobs.ts';
import { readCorrections } from '../../../operator/shards/correction-queue.ts';
import { ConnectRequestSchema } from '../../../proto/gen/flyball/v1/control_service_pb.ts';
import { ControlJobStore } from '../../../sidecar/control/control-job-store.ts';
import type { ReplicaStream } from '../../../sidecar/control/link/replica-stream.ts';
import { JOBS_LAYOUT, SqliteJobStore } from '../../../sidecar/jobs/sqlite-job-store.ts';
import { SqliteFile } from '../../../sidecar/state/sqlite-file.ts';
import { BUCKET } from '../../core/jobs/sample-job.ts';
import { createMemoryStore, MemoryKeys } from '../../operator/store/memory-store.ts';
import { SILENT } from '../../silent-log.ts';
import { testClock } from '../../time/test-clock.ts';

export type StoreWorld = {
  readonly store: JobStore;
  /** Runs the refresh that a replica performs every few seconds. */
  refresh(): Promise<void>;
  /** Returns the corrections queued for `BUCKET`. Call it only once. */
  corrections(): Promise<Correction[]>;
};

export function sqliteWorld(clock: Clock): StoreWorld {
  const store = new SqliteJobStore(new SqliteFile(undefined, JOBS_LAYOUT), clock);
  onTestFinished(() => store.disconnect());
  return {
    store,
    refresh: async () => undefined,
    corrections: async () => store.drainCorrections([BUCKET.ruleId]),
  };
}

export function controlWorld(clock: Clock) {
  const keys = new MemoryKeys();
  const etcd = createMemoryStore(clock, keys);
  const jobs = new SharedJobs(etcd, clock, SILENT);
  const storeOf = (namespace: string): JobStore => {
    const send: ReplicaStream['send'] = (request) => {
      const { message } = create(ConnectRequestSchema, request);
      if (message.case === 'lateRequest')
        void serveJobRequest(jobs, namespace, message.value).then((reply) => store.receive(reply));
    };
    const streams = [{ isFull: false, send } as ReplicaStream];
    const store = new ControlJobStore(() => streams, testClock());
    return store;
  };
  const corrections = async () =>
    (await readCorrections(etcd, shardOf(partsOfRule(BUCKET.ruleId)))).flatMap((each) => each.corrections);
  return { store: storeOf('default'), storeOf, jobs, keys, refresh: () => jobs.refresh(), corrections };
}
