// The logic and output of `stop`, `resume` and `stops`, shared by `flyball` and `kubectl flyball`.

import { toTimestamp } from '../../core/common/timestamp.ts';
import type { Stop, StopTarget } from '../../core/policy/stop-rule.ts';
import { activeAt, type StopAct, toActData } from '../../core/stop/stop-act.ts';
import { boolean } from '../../runtime/setting-parsers.ts';
import type { SettingsOf } from '../../runtime/settings.ts';
import { EXIT, type Terminal } from '../command/command.ts';
import { outStyle } from '../command/output-style.ts';
import { tableLines } from '../terminal/table.ts';
import type { StopStore } from './machine-stops.ts';
import { describeStop, describeTarget } from './stop-words.ts';

export const LIST_FLAGS = {
  history: {
    flag: '--history',
    parser: boolean(),
    default: 'false',
    doc: 'Every stop and resume so far, instead of the active stops.',
  },
  json: { flag: '--json', parser: boolean(), default: 'false', doc: 'A line of JSON for each.' },
} as const;

/** The user who runs the command, the store of the stops, and the terminal for messages. */
export type StopActor = {
  readonly by: string;
  readonly store: StopStore;
  readonly terminal: Terminal;
  /** The command line that lifts the stop of a target. */
  toResume(target: StopTarget): string;
};

/** Creates a stop and prints how to lift it. Resolves to the exit code; rejects with the Problems of the store. */
export async function makeStop(
  { by, store, terminal, toResume }: StopActor,
  stop: Omit<Stop, 'by'>,
): Promise<number> {
  const act: StopAct = { ...stop, kind: 'stop', by, atMs: Date.now() };
  await store.act(act);
  terminal.out(`${describeStop(act)}\nThis holds ${store.reach}. To undo it: ${toResume(stop.target)}\n`);
  return EXIT.ok;
}

/** Lifts a stop and lists the remaining ones. Resolves to the exit code; rejects with the Problems of the store. */
export async function liftStop(
  { by, store, terminal, toResume }: StopActor,
  target: StopTarget,
): Promise<number> {
  const atMs = Date.now();
  const isLifted = await store.act({
    kind: 'resume',
    target,
    by,
    atMs,
    untilMs: Number.POSITIVE_INFINITY,
    reason: '',
  });
  if (isLifted) terminal.out(`the stop of ${describeTarget(target)} is lifted\n`);
  else
    terminal.err(
      `there is no stop of ${describeTarget(target)} ${store.place}; one in a policy is lifted by editing the policy\n`,
    );
  for (const other of activeAt(await store.stops(), atMs))
    terminal.err(`${describeStop(other)}; to lift that: ${toResume(other.target)}\n`);
  return isLifted ? EXIT.ok : EXIT.problems;
}

/** Prints the active stops or the history. Resolves to the exit code; rejects with the Problems of the store. */
export async function listStops(
  store: StopStore,
  { history, json }: SettingsOf<typeof LIST_FLAGS>,
  terminal: Terminal,
): Promise<number> {
  const acts = history ? await store.history() : activeAt(await store.stops(), Date.now());
  if (acts.length === 0)
    terminal.err(`no command has ${history ? 'made a' : 'left an active'} stop ${store.place}\n`);
  else {
    const head = ['at', 'by', 'act', 'target', 'until', 'reason'];
    const lines = json
      ? acts.map((act) => JSON.stringify(toActData(act)))
      : tableLines({ head, words: head.length }, acts.map(toRow), outStyle(terminal));
    terminal.out(`${lines.join('\n')}\n`);
  }
  return EXIT.ok;
}

function toRow({ atMs, by, kind, target, untilMs, reason }: StopAct): string[] {
  const until = Number.isFinite(untilMs) ? toTimestamp(untilMs) : '-';
  return [toTimestamp(atMs), by, kind, describeTarget(target), until, reason];
}
