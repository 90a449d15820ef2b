// Reads a decision log into one usage profile for each tenant.

import { UNKNOWN } from '../../core/call/call.ts';
import { countedTokens } from '../../core/call/counted-tokens.ts';
import { CallJoin } from '../../core/suggest/call-join.ts';
import type { ObservedCall, ObservedUsage } from '../../core/suggest/observed-call.ts';
import { UsageProfile } from '../../core/suggest/usage-profile.ts';
import type { DecisionLine, LogLine, SettleLine } from '../../sidecar/observe/records/log-line.ts';
import { hasTime } from '../../sidecar/observe/records/log-order.ts';

/** The result of reading an entire log. */
export type ObservedLog = {
  readonly profiles: ReadonlyMap<string, UsageProfile>;
  /** Wall-clock times of the first and last line; 0 for an empty log. */
  readonly firstMs: number;
  readonly lastMs: number;
  /** Denied calls. They used nothing, and are not in the profiles. */
  readonly denied: number;
  /** Calls of tenants beyond MAX_TENANTS. */
  readonly tenantsLeftOut: number;
};

/**
 * Limits on the open calls that are waiting for their settle line. Each call takes about 1 KiB. `maxMs` is longer than
 * the default call timeout.
 */
const JOIN_BOUNDS = { maxCalls: 65_536, maxMs: 30 * 60_000 };

const MAX_TENANTS = 16;

/** A call that is logged more than this much later than its time is skipped. */
export const MAX_LATE_MS = 60_000;

/** Reads the entire log in bounded memory. */
export async function observeLog(batches: AsyncIterable<readonly LogLine[]>): Promise<ObservedLog> {
  const profiles = new Map<string, UsageProfile>();
  const log = { profiles, firstMs: 0, lastMs: 0, denied: 0, tenantsLeftOut: 0 };
  const join = new CallJoin(JOIN_BOUNDS, (joined) => {
    const { tenant } = joined.call;
    const profile = profiles.get(tenant) ?? (profiles.size < MAX_TENANTS ? new UsageProfile() : undefined);
    if (profile === undefined) {
      log.tenantsLeftOut += 1;
      return;
    }
    profiles.set(tenant, profile);
    profile.add(joined);
  });
  const start = (line: DecisionLine): void => {
    // A late call would count in the current window, and look like part of a burst. The prediction reports it.
    if (line.ts >= log.lastMs - MAX_LATE_MS) join.started(line.id, toCall(line));
  };
  const read = (line: LogLine): void => {
    if (!hasTime(line)) return;
    if (log.firstMs === 0) log.firstMs = line.ts;
    log.lastMs = Math.max(log.lastMs, line.ts);
    if (line.event === 'settle') join.ended(line.id, toUsage(line));
    else if (isAllowed(line)) start(line);
    else if (isDenied(line)) log.denied += 1;
  };
  for await (const lines of batches) lines.forEach(read);
  join.finish();
  for (const profile of profiles.values()) profile.finish();
  return log;
}

/** Excludes tool calls in a model's response. They are not requests, and the suggested limits would not count them. */
function isAllowed({ outcome, fromModel }: DecisionLine): boolean {
  return !fromModel && (outcome === 'allow' || outcome === 'hold' || outcome === 'shadow');
}

function isDenied({ outcome, fromModel }: DecisionLine): boolean {
  return !fromModel && outcome === 'deny';
}

function toCall({ ts, kind, tenant, agent, user, session, pod, tool, model }: DecisionLine): ObservedCall {
  const isNamed = session !== pod && session !== UNKNOWN && session !== '';
  return { atMs: ts, kind, tenant, agent, user, session: isNamed ? session : undefined, tool, model };
}

function toUsage(line: SettleLine): ObservedUsage {
  const { input, output } = countedTokens(line);
  return {
    inputTokens: input,
    outputTokens: output,
    costMicros: line.costMicros,
    isPriceGuessed: line.priceGuessed === true,
    isFree: line.free === true,
  };
}
