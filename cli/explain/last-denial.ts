// Finds the last denial, for `flyball explain` without an id.

import { getView } from '../../lib/admin/view-client.ts';
import { LAST_DENIAL, type LogEntry } from '../../sidecar/observe/records/decision-log.ts';
import { readLogLines } from '../../sidecar/observe/records/log-file.ts';
import { userStateFolder } from '../command/state-folder.ts';
import { checkAnswered, findLocalSidecars } from '../confirm/local-sidecars.ts';
import { savedDecisionFiles } from '../serve/saved-decisions.ts';

/** The last denial in these decision logs. Each is read once, so it may be a pipe. Rejects with a Problem. */
export async function lastDenialIn(files: readonly string[]): Promise<LogEntry | undefined> {
  let last: LogEntry | undefined;
  for (const file of files)
    for await (const line of readLogLines(file))
      if (line.event === 'decision' && line.outcome === 'deny')
        last = later(last, { decision: line, settle: undefined });
  return last;
}

/**
 * The last denial of this user's running processes and finished runs. Rejects with a Problem if a process does not
 * respond in time, since it may have a later one.
 */
export async function lastDenialHere(env: NodeJS.ProcessEnv): Promise<LogEntry | undefined> {
  const running = findLocalSidecars(env).map(async (sidecar) => {
    const fetched = await getView(sidecar.origin, `/v1/decisions/${LAST_DENIAL}`);
    checkAnswered(sidecar, fetched);
    return fetched.kind === 'answered' ? (fetched.body as LogEntry) : undefined; // The route has only this shape.
  });
  const found = await Promise.all([lastDenialIn(savedDecisionFiles(userStateFolder(env))), ...running]);
  return found.reduce(later);
}

function later(one: LogEntry | undefined, other: LogEntry | undefined): LogEntry | undefined {
  return one === undefined || (other !== undefined && other.decision.ts >= one.decision.ts) ? other : one;
}
