// Finds decisions in running processes and in decision logs.

import { isForeign, OTHER_ACCOUNT } from '../../lib/admin/view-client.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { LAST_DENIAL, type LogEntry } from '../../sidecar/observe/records/decision-log.ts';
import { readLogFile, readLogLines } from '../../sidecar/observe/records/log-file.ts';
import { isDenialLine } from '../../sidecar/observe/records/log-line.ts';
import { allFoldersOf, askAll, checkResponded, type Machine } from './machine.ts';
import { savedDecisionFiles } from './saved-decisions.ts';

/** Explains why a decision of a finished run may be missing. */
export const SAVED_DECISIONS_HINT =
  'After a run ends, only its held and denied calls are saved (none with --state none); to record all calls, use flyball run --decision-log FILE, and read it with --from FILE';

/**
 * Finds the decision with this id in these logs, or the last denial. Each log is read only once, so it may be a pipe.
 *
 * @throws Problem on failure.
 */
export async function findInLogs(files: readonly string[], id?: string): Promise<LogEntry | undefined> {
  if (files.length === 0) return undefined;
  if (id !== undefined) return readLogFile(files, id);
  let last: LogEntry | undefined;
  for (const file of files)
    for await (const lines of readLogLines(file))
      for (const decision of lines.filter((line) => line.event === 'decision').filter(isDenialLine))
        last = later(last, { decision, settle: undefined });
  return last;
}

/**
 * Like `findInLogs`, for running processes and finished runs.
 *
 * @throws Problem if a process that may have the result does not respond.
 */
export async function findDecision(machine: Machine, id?: string): Promise<LogEntry | undefined> {
  const replies = await askAll(machine, `/v1/decisions/${encodeURIComponent(id ?? LAST_DENIAL)}`);
  const saved = await findInLogs(allFoldersOf(machine).flatMap(savedDecisionFiles), id);
  // The cast is safe: this route always returns this type.
  const found = replies.map(({ body }) => body as LogEntry | undefined).reduce(later, saved);
  if (id === undefined || found === undefined) checkResponded(replies);
  const [first] = replies;
  if (found === undefined && first !== undefined && isForeign(first.fetched))
    throw new Problem('UNAVAILABLE', `the sidecar at ${first.sidecar.name} ${OTHER_ACCOUNT}`);
  if (
    found !== undefined ||
    first === undefined ||
    replies.some(({ fetched }) => fetched.kind !== 'unavailable')
  )
    return found;
  const problem = `failed to reach a sidecar at ${first.sidecar.origin.origin}: pass --url or --from`;
  if (machine.folder === undefined) throw new Problem('UNAVAILABLE', problem);
  if (id !== undefined) throw new Problem('UNAVAILABLE', `${problem}. ${SAVED_DECISIONS_HINT}`);
  return undefined;
}

function later(one: LogEntry | undefined, other: LogEntry | undefined): LogEntry | undefined {
  return one === undefined || (other !== undefined && other.decision.ts >= one.decision.ts) ? other : one;
}
