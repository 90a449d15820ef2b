// Notices about stops created by users or runaway rules.

import { toTimestamp } from '../common/timestamp.ts';
import { activeAt, type StopAction } from '../stops/stop-action.ts';
import { partsOf, targetAsFlags, targetInWords } from '../stops/target-words.ts';
import { ALL_NAMESPACES, type Notice, type ToCommand } from './notice.ts';
import { summarizeByNamespace } from './storm.ts';

/** One notice for each active stop. Many quarantines are summarized; manual stops never are. */
export function toStopNotices(stops: readonly StopAction[], toCommand: ToCommand, wallMs: number): Notice[] {
  const notices = activeAt(stops, wallMs).map((stop) => toNotice(stop, toCommand));
  const quarantines = notices.filter(({ kind }) => kind === 'FlyballRunawayStopped');
  const toWayOut = (namespace?: string): string =>
    `Each stop expires automatically. Run \`${toCommand('stops', namespace)}\` to list them.`;
  return [
    ...notices.filter(({ kind }) => kind === 'FlyballStop'),
    ...summarizeByNamespace(quarantines, { words: 'runaways were stopped', toWayOut }, wallMs),
  ];
}

function toNotice({ target, by, reason, atMs, untilMs, origin }: StopAction, toCommand: ToCommand): Notice {
  const what = targetInWords(target);
  const words = `resume ${targetAsFlags(target)}`;
  const isEverywhere = target.namespace === undefined && partsOf(target).length > 0;
  const here = toCommand(words, isEverywhere ? ALL_NAMESPACES : undefined);
  const resume = origin === 'hub' ? `\`flyball ${words} --control URL\` at the hub` : `\`${here}\``;
  return {
    kind: target.runaway === undefined ? 'FlyballStop' : 'FlyballRunawayStopped',
    labels: { ...Object.fromEntries(partsOf(target)), ...(origin !== undefined && { origin }) },
    // Rounded to seconds, the precision at which stops are stored.
    occasion: `${Math.floor(atMs / 1_000)} ${Math.ceil(untilMs / 1_000)} ${by} ${reason}`,
    cause: `Stopped by ${by}: ${what}.${reason === '' ? '' : ` Reason: ${reason.replace(/\.$/, '')}.`}`,
    wayOut: Number.isFinite(untilMs)
      ? `The stop expires at ${toTimestamp(untilMs)}. To resume now, run ${resume}.`
      : `The stop does not expire. To resume, run ${resume}.`,
    untilMs,
    ending: `The stop on ${what} has ended.`,
  };
}
