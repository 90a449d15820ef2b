// Stored jobs for tests.

import { UNIT_INDEX } from '../../../core/call/unit.ts';
import type { Job } from '../../../core/jobs/job.ts';
import { amounts } from '../sample-rules.ts';

export const BUCKET = {
  ruleId: 'RateLimitPolicy/default/test/day/USD//Day',
  kind: 'key',
  key: ['trusted', ''],
  payer: '',
} as const;

const CALLER = {
  tenant: 'default',
  agent: 'a',
  user: 'unknown',
  userVerified: false,
  session: 'pod',
  model: 'gpt-5-mini',
  upstream: 'openai',
  pod: 'pod',
};

/** Returns a job with one call that charged `micros` micro-dollars to BUCKET. */
export function sampleJob(decision: string, micros = 1_000, startedMs = 0): Job {
  const charges = [{ bucket: BUCKET, unitIndex: UNIT_INDEX.USD }];
  return {
    id: `resp_${decision}`,
    startedMs,
    calls: [{ decision, caller: CALLER, estimate: [...amounts({ USD: micros })], charges }],
  };
}

/** Returns a valid store key. */
export const keyOf = (number: number): string => number.toString(16).padStart(32, '0');
