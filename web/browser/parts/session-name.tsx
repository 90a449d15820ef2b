// Names a session by its project, agent and time.

import { toDuration } from '../../../core/common/duration.ts';
import type { SessionSummary } from '../../../core/page/page-api.ts';
import { nowMs } from '../data/clock.ts';
import { clockTime } from '../words/times.ts';
import { Name } from './link.tsx';

/** Shows a row's name. For a session, that is its id, which goes below the summary. */
export function NameOrSession({
  name,
  session,
}: {
  readonly name: string;
  readonly session?: SessionSummary | undefined;
}) {
  if (session === undefined) return <Name text={name} />;
  const { project, agent, started, durationMs } = session;
  return (
    <>
      <Name text={[project, agent].filter(Boolean).join(' · ')} />
      {started && (
        <span class="below">
          {clockTime(started, nowMs.peek())} · {toDuration(durationMs)}
        </span>
      )}
      <span class="below">
        <Name text={name} />
      </span>
    </>
  );
}
