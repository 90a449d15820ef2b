// Serves a sidecar's requests about open jobs. The namespace always comes from the stream, never from the request.

import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { namespaceOfBucket } from '../../core/budgets/budget-search.ts';
import { parseCorrection } from '../../core/budgets/correction.ts';
import { CLEAN_ID } from '../../core/call/call.ts';
import { parseJsonText } from '../../core/common/json-text.ts';
import {
  type Closing,
  JOB_STORE_KEY,
  type JobStore,
  MAX_STORED_BYTES,
  type StoredJob,
} from '../../core/jobs/job-store.ts';
import { formatJob, parseJob } from '../../core/jobs/parse-job.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import {
  type CloseJob,
  type LateEntry,
  type LateStoreReply,
  LateStoreReplySchema,
  type LateStoreRequest,
} from '../../proto/gen/flyball/v1/late_store_pb.ts';
import type { SharedJobs } from './shared-jobs.ts';

type ReplyFields = MessageInitShape<typeof LateStoreReplySchema>;

/** Handles one job store request from a sidecar. Never rejects. */
export async function serveJobRequest(
  jobs: SharedJobs,
  namespace: string,
  { number, operation }: LateStoreRequest,
): Promise<LateStoreReply> {
  const reply = await perform(jobs.forNamespace(namespace), namespace, operation).catch((error: unknown) => ({
    problem: toProblem(error).message,
  }));
  return create(LateStoreReplySchema, { ...reply, number });
}

async function perform(
  store: JobStore,
  namespace: string,
  operation: LateStoreRequest['operation'],
): Promise<ReplyFields> {
  switch (operation.case) {
    case 'capacity': {
      const { hasRoom, expired } = await store.capacity();
      return { ok: hasRoom, jobs: expired.map(toEntry) };
    }
    case 'put':
      return put(store, namespace, operation.value);
    case 'get': {
      const job = await store.get(readKey(operation.value));
      return { jobs: job === undefined ? [] : [toEntry({ key: operation.value, job })] };
    }
    case 'close':
      return { ok: await store.close(readClosing(operation.value, namespace)) };
    case 'remember':
      if (isTooLarge(operation.value.json)) throw new Problem('INVALID', 'the note is too large');
      await store.remember(readKey(operation.value.key), operation.value.json);
      return {};
    case 'recall':
      return { note: (await store.recall(readKey(operation.value))) ?? '' };
    case undefined:
      throw new Problem(
        'UNSUPPORTED',
        'the control plane does not recognize this request; upgrade the control plane',
      );
  }
}

async function put(store: JobStore, namespace: string, { key, json }: LateEntry): Promise<ReplyFields> {
  const job = isTooLarge(json) ? undefined : parseJob(json);
  if (job === undefined)
    return { refusal: 'the job is too large, or the control plane cannot read its format' };
  if (job.calls.some(({ caller }) => caller.tenant !== namespace))
    return { refusal: `the job does not belong to the namespace ${namespace}` };
  const result = await store.put(readKey(key), job);
  if (result.kind === 'taken') return { jobs: [toEntry({ key, job: result.job })] };
  return result.kind === 'stored' ? { ok: true } : { refusal: result.reason };
}

/** Validates a request to close a job. A sidecar may correct only the buckets that its own calls could have charged. */
function readClosing({ key, decision, claim, corrections: texts }: CloseJob, namespace: string): Closing {
  if (!CLEAN_ID.test(claim) || isTooLarge(texts.join()))
    throw new Problem('INVALID', 'close.claim is not a valid id, or close.corrections is too large');
  const corrections = texts.map((text) => {
    const correction = parseCorrection(parseJsonText(text));
    if (correction === undefined) throw new Problem('INVALID', 'close.corrections has an invalid entry');
    if ((namespaceOfBucket(correction.bucket) ?? namespace) !== namespace)
      throw new Problem('FORBIDDEN', `a correction is for a limit outside the namespace ${namespace}`);
    return correction;
  });
  return { key: readKey(key), decision, claim, corrections };
}

function readKey(key: string): string {
  if (!JOB_STORE_KEY.test(key)) throw new Problem('INVALID', 'the key must be 32 hexadecimal digits');
  return key;
}

function isTooLarge(text: string): boolean {
  return Buffer.byteLength(text) > MAX_STORED_BYTES;
}

function toEntry({ key, job }: StoredJob): Pick<LateEntry, 'key' | 'json'> {
  return { key, json: formatJob(job) };
}
