// A stop: no call of its target passes, whatever limits say, until it ends or is lifted.

import type { Call } from '../call/call.ts';
import type { PolicyName, Refusal } from '../denial/denial.ts';
import { matchesTool } from '../policy/agent-tools.ts';
import { matchesGlob } from '../policy/value/glob.ts';

/** What a target may name. `runaway`: the id of what a rule for runaways has met, which is no glob. */
export const TARGET_PARTS = ['namespace', 'agent', 'user', 'session', 'tool', 'runaway'] as const;

/** Globs that must all match a call. Without any it is everything. */
export type StopTarget = { readonly [Part in (typeof TARGET_PARTS)[number]]?: string | undefined };

/** Characters of the longest reason: a denial has room for so many. */
export const MAX_REASON_LENGTH = 120;

export type Stop = {
  readonly target: StopTarget;
  /** By the wall clock; Infinity where it has no end. */
  readonly untilMs: number;
  /** For the agent and for people; '' where none was given. */
  readonly reason: string;
  /** A person, as they name themselves, or the policy that has it. */
  readonly by: string | PolicyName;
};

/** The stop that holds longest for this call; undefined where none does. `runaways`: the ids that it belongs to. */
export function findStop(
  stops: readonly Stop[],
  call: Call,
  wallMs: number,
  runaways?: readonly string[],
): Stop | undefined {
  let found: Stop | undefined;
  for (const stop of stops) {
    const { runaway } = stop.target;
    if (runaway !== undefined && runaways?.includes(runaway) !== true) continue;
    if (stop.untilMs > (found?.untilMs ?? wallMs) && covers(stop.target, call)) found = stop;
  }
  return found;
}

function covers({ namespace, agent, user, session, tool }: StopTarget, call: Call): boolean {
  return (
    (namespace === undefined || matchesGlob(namespace, call.tenant)) &&
    (agent === undefined || matchesGlob(agent, call.agent)) &&
    (user === undefined || matchesGlob(user, call.user)) &&
    (session === undefined || matchesGlob(session, call.session)) &&
    (tool === undefined || matchesTool([tool], call.toolNames))
  );
}

/** STOPPED: of a call that was not sent. INTERRUPTED: of one that was on its way. */
export function refuseStopped(stop: Stop, reason: 'STOPPED' | 'INTERRUPTED'): Refusal {
  const { by, untilMs } = stop;
  const who = typeof by === 'string' ? by : `the policy ${by.name}`;
  const until = Number.isFinite(untilMs) ? ` until ${toTimestamp(untilMs)}` : '';
  return {
    ...{ class: 'FORBIDDEN', reason, waitMs: 0, violations: [] },
    ...(typeof by !== 'string' && { policy: by }),
    detail: `Stopped by ${who}${until}${stop.reason === '' ? '' : `: ${stop.reason}`}`,
  };
}

/** RFC 3339 in UTC, rounded up to a whole second. */
export function toTimestamp(wallMs: number): string {
  return Temporal.Instant.fromEpochMilliseconds(Math.ceil(wallMs / 1_000) * 1_000).toString();
}

/** Milliseconds of a time in RFC 3339; undefined for anything else. */
export function parseTimestamp(text: unknown): number | undefined {
  try {
    return typeof text === 'string' ? Temporal.Instant.from(text).epochMilliseconds : undefined;
  } catch {
    return undefined;
  }
}
