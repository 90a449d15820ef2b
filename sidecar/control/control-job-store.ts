// Stores a sidecar's open jobs in the control plane. Any replica can serve the requests.

import type { MessageInitShape } from '@bufbuild/protobuf';
import type { Job } from '../../core/jobs/job.ts';
import type { Closing, JobStore, PutResult, StoredJob } from '../../core/jobs/job-store.ts';
import { formatJob, parseJob } from '../../core/jobs/parse-job.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { LateStoreReply, LateStoreRequestSchema } from '../../proto/gen/flyball/v1/late_store_pb.ts';
import { ReplicaRequests } from './link/replica-requests.ts';
import type { ReplicaStream } from './link/replica-stream.ts';

type Operation = NonNullable<MessageInitShape<typeof LateStoreRequestSchema>['operation']>;

const NO_REPLICA = 'the control plane, which stores open jobs, is unavailable';

export class ControlJobStore implements JobStore {
  readonly #streams: () => readonly ReplicaStream[];
  readonly #requests: ReplicaRequests<Operation, LateStoreReply>;

  /** `streams` returns the streams that are connected now. */
  constructor(streams: () => readonly ReplicaStream[], clock: Clock) {
    this.#streams = streams;
    this.#requests = new ReplicaRequests({
      clock,
      streams,
      send: (stream, number, operation) =>
        stream.send({ message: { case: 'lateRequest', value: { number, operation } } }),
      noReplica: NO_REPLICA,
      noReply: 'the control plane did not reply in time',
    });
  }

  async capacity(): ReturnType<JobStore['capacity']> {
    const reply = await this.#requests.request({ case: 'capacity', value: true });
    return { hasRoom: reply.ok, expired: toJobs(reply) };
  }

  async put(key: string, job: Job): Promise<PutResult> {
    if (this.#streams().length === 0) return { kind: 'refused', reason: NO_REPLICA };
    const reply = await this.#requests.request({ case: 'put', value: { key, json: formatJob(job) } });
    const [earlier] = toJobs(reply);
    if (earlier !== undefined) return { kind: 'taken', job: earlier.job };
    return reply.ok ? { kind: 'stored' } : { kind: 'refused', reason: reply.refusal };
  }

  async get(key: string): Promise<Job | undefined> {
    return toJobs(await this.#requests.request({ case: 'get', value: key }))[0]?.job;
  }

  async close(closing: Closing): Promise<boolean> {
    const corrections = closing.corrections.map((each) => JSON.stringify(each));
    return (await this.#requests.request({ case: 'close', value: { ...closing, corrections } })).ok;
  }

  async remember(key: string, json: string): Promise<void> {
    await this.#requests.request({ case: 'remember', value: { key, json } });
  }

  async recall(key: string): Promise<string | undefined> {
    return (await this.#requests.request({ case: 'recall', value: key })).note || undefined;
  }

  /** Handles a replica's reply. */
  receive(reply: LateStoreReply): void {
    const { number, problem } = reply;
    this.#requests.receive(number, problem === '' ? reply : new Problem('UNAVAILABLE', problem));
  }

  /** Fails requests on closed streams, and sends queued ones. Call it when the streams change. */
  advance(): void {
    this.#requests.advance();
  }
}

function toJobs({ jobs }: LateStoreReply): StoredJob[] {
  return jobs.flatMap(({ key, json }) => {
    const job = parseJob(json);
    return job === undefined ? [] : { key, job };
  });
}
