// Formats stops for messages.

import type { StopTarget } from '../../core/policy/stop-rule.ts';
import { CLUSTER_FIX } from '../../core/stops/reach-words.ts';
import type { StopAction } from '../../core/stops/stop-action.ts';
import { partsOf, targetInWords } from '../../core/stops/target-words.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { toLocalEnd } from '../terminal/local-time.ts';

const MAX_LINE = 2_048;

/** Formats a target, such as `agent coder, tool Bash` or `everything`. */
export function describeTarget(target: StopTarget): string {
  return toPrintable(targetInWords(target), MAX_LINE);
}

/** Omits the namespace `default` from a target that has other parts, as it means nothing outside a cluster. */
export function withoutDefaultNamespace(stop: StopAction): StopAction {
  const { namespace, ...target } = stop.target;
  return namespace === 'default' && partsOf(target).length > 0 ? { ...stop, target } : stop;
}

/** Formats a stop, such as `agent coder is stopped by ann until 2027-01-31 18:00 UTC+1: it loops`. */
export function describeStop({ target, by, untilMs, reason }: StopAction): string {
  const until = Number.isFinite(untilMs) ? ` until ${toLocalEnd(untilMs)}` : '';
  const line = `${describeTarget(target)} is stopped by ${by}${until}${reason === '' ? '' : `: ${reason}`}`;
  return toPrintable(line, MAX_LINE);
}

/** Formats the warning about the clusters that have not confirmed an action at their hub. */
export function describeUnconfirmed(clusters: readonly string[], { kind }: StopAction): string {
  const names = toPrintable(clusters.join(', '), MAX_LINE);
  const fix =
    kind === 'stop'
      ? CLUSTER_FIX
      : 'a cluster applies it once it can reach the hub and runs version 0.7 or later; repeat this command to check';
  return `warning: these clusters have not confirmed the ${kind}: ${names}\nhint: ${fix}\n`;
}
