// A quarantine: a time-limited stop of one conversation, or of the surplus agents of one session.

import { MAX_REASON_LENGTH } from '../policy/stop-rule.ts';
import type { StopAction } from '../stops/stop-action.ts';

export const QUARANTINE_MS = 600_000;

/** The format of the id by which commands and stops name a runaway. */
export const RUNAWAY_ID = /^[0-9a-f]{8}$/;

export type Quarantine = {
  /** See RUNAWAY_ID. */
  readonly runaway: string;
  /** The name of the policy whose `anomaly` action caused the quarantine. */
  readonly policy: string;
  /** The reason for the quarantine, in one sentence. */
  readonly reason: string;
};

export function toRunawayId(subject: number): string {
  return (subject >>> 0).toString(16).padStart(8, '0');
}

/** Creates the stop for a quarantine that begins now. `namespace` is undefined outside a cluster. */
export function toQuarantineAction(
  { runaway, policy, reason }: Quarantine,
  namespace: string | undefined,
  wallMs: number,
): StopAction {
  return {
    kind: 'stop',
    target: namespace === undefined ? { runaway } : { namespace, runaway },
    by: `the policy ${policy}`,
    reason: reason.slice(0, MAX_REASON_LENGTH),
    atMs: wallMs,
    untilMs: wallMs + QUARANTINE_MS,
  };
}
