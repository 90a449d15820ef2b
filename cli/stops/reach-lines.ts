// Prints where stops have been confirmed.

import { findUnknownAction } from '../../core/policy/tool-list.ts';
import type { Reach } from '../../core/stops/reach.ts';
import { describeMissed, reachInWords } from '../../core/stops/reach-words.ts';
import type { StopAction } from '../../core/stops/stop-action.ts';
import { describeTarget } from './stop-words.ts';

/** A stop in a list. `reach` is undefined on a single machine. */
export type ListedStop = { readonly stop: StopAction; readonly reach?: Reach | undefined };

/** Formats a warning and a hint for each cause for which a stop is not confirmed. `subject` precedes each warning. */
export function toReachWarnings(reach: Reach, subject = ''): string {
  return describeMissed(reach)
    .map(({ problem, fix }) => `warning: ${subject}${problem}\nhint: ${fix}\n`)
    .join('');
}

/** The cell of the column `reached`. */
export function toReachCell(listed: ListedStop): string {
  const { reach } = listed;
  if (findDefect(listed) !== undefined) return 'applies nowhere';
  if (reach === undefined) return '-';
  return reach.total === 0 ? 'no running agent' : reachInWords(reach);
}

/** The warnings about a listed stop; empty if there are none. */
export function toListWarnings(listed: ListedStop): string {
  const subject = `the stop on ${describeTarget(listed.stop.target)}`;
  const defect = findDefect(listed);
  if (defect !== undefined)
    return `warning: ${subject} applies nowhere: ${defect}\nhint: resume it, and create the stop again if you still need it\n`;
  return listed.reach === undefined ? '' : toReachWarnings(listed.reach, `${subject}: `);
}

/** Why a stop of an earlier version can never deny a call; undefined if it can. */
function findDefect({ stop, reach }: ListedStop): string | undefined {
  if (reach?.unit === 'cluster' && reach.total === 0)
    return 'it was created by a hub of version 0.5 or earlier, and is not sent to clusters';
  return findUnknownAction(stop.target.tool ?? '');
}
