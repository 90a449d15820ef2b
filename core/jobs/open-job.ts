// The representation of an open job in the output of `flyball usage` and the admin API.

import { totalInputTokens } from '../call/counted-tokens.ts';
import { isNonNegativeInteger, listOf, mapOf } from '../common/plain-value.ts';
import { fromEstimate } from './estimate.ts';
import type { Job } from './job.ts';

const NAMES = ['id', 'namespace', 'agent', 'upstream', 'model'] as const;
const NUMBERS = ['startedMs', 'inputTokens', 'outputTokens', 'spendMicros'] as const;

/** One call of an open job. Its amounts are the estimate charged to limits. `id` is the job's id at the provider. */
export type OpenJob = Readonly<
  Record<(typeof NAMES)[number], string> & Record<(typeof NUMBERS)[number], number>
>;

/** One row for each call of these jobs, oldest first. */
export function toOpenJobs(jobs: readonly Job[]): OpenJob[] {
  return jobs
    .toSorted((a, b) => a.startedMs - b.startedMs)
    .flatMap(({ id, startedMs, calls }) =>
      calls.map(({ caller: { tenant: namespace, agent, upstream, model }, estimate }) => {
        const { usage, spendMicros } = fromEstimate(estimate);
        const tokens = { inputTokens: totalInputTokens(usage), outputTokens: usage.outputTokens };
        return { id, namespace, agent, upstream, model, startedMs, ...tokens, spendMicros };
      }),
    );
}

/** Parses a list from JSON data, and skips invalid entries. */
export function parseOpenJobs(data: unknown): OpenJob[] {
  return listOf(data).filter((each): each is OpenJob => {
    const row = mapOf(each);
    return (
      NAMES.every((name) => typeof row[name] === 'string') &&
      NUMBERS.every((name) => isNonNegativeInteger(row[name]))
    );
  });
}
