// Describes the reach of a stop, for the commands and the web UI.

import { withCommas } from '../common/with-commas.ts';
import { countReached, type MissCause, type Missed, type Reach } from './reach.ts';
import { quoted } from './target-words.ts';

/** What is wrong with those that a stop has not reached, and what to do. Neither ends with a period. */
export type MissWords = { readonly problem: string; readonly fix: string };

/** Formats the count of confirmations, such as `4 of 5 pods`. */
export function reachInWords(reach: Reach): string {
  return `${withCommas(String(countReached(reach)))} of ${countOf(reach.total, reach.unit)}`;
}

/** One entry for each cause for which the stop is not confirmed. */
export function describeMissed({ unit, missed }: Reach): MissWords[] {
  return missed.map((each) => {
    const { cause, count, names } = each;
    const more = count > names.length ? ` and ${withCommas(String(count - names.length))} more` : '';
    const problem = `${countOf(count, unit)} ${PROBLEMS[cause]}: ${names.join(', ')}${more}`;
    return { problem, fix: toFix(unit, each) };
  });
}

const PROBLEMS: Readonly<Record<MissCause, string>> = {
  'no-sidecar': 'without a sidecar can still make calls',
  outdated: 'with a version older than 0.7 may still make calls',
  disconnected: 'without a connection to the control plane may still make calls',
  unresponsive: 'did not confirm the stop in time, and may still make calls',
};

/** Why a cluster may not have confirmed a stop of its hub, and where to look. */
export const CLUSTER_FIX =
  'a cluster confirms the stop once it can reach the hub, runs version 0.7 or later, and its pods have confirmed it; to list those pods, run `kubectl flyball stops` in that cluster';

const FIXES = {
  sidecar:
    'a sidecar applies the stop once it is connected; to end its calls now, terminate its process. If it has already exited, run `flyball forget NAMESPACE/NAME --control URL`',
  cluster: CLUSTER_FIX,
  process:
    'a process applies the stop as soon as it runs again, so if it is suspended, resume it with fg; to end its calls now, terminate it',
} as const;

function toFix(unit: Reach['unit'], missed: Missed): string {
  if (unit === 'pod') return toPodFix(missed);
  return missed.cause === 'outdated'
    ? 'upgrade each sidecar to version 0.7 or later; to end its calls now, terminate its process'
    : FIXES[unit];
}

function toPodFix({ cause, names }: Missed): string {
  const pods = names.map((name) => name.split('/').map(quoted));
  const namespaces = [...Map.groupBy(pods, ([namespace]) => namespace)];
  const commands = namespaces.map(
    ([namespace, own]) => `kubectl delete pod -n ${namespace} ${own.map(([, name]) => name).join(' ')}`,
  );
  if (cause === 'outdated') {
    const upgrades = namespaces.map(([namespace]) => `kubectl flyball upgrade -n ${namespace}`);
    return `upgrade the sidecars with \`${upgrades.join('; ')}\`; to end these calls now, run: ${commands.join('; ')}`;
  }
  const condition =
    cause === 'no-sidecar'
      ? 'a new pod gets a sidecar only if it or its namespace has the label flyball.dev/inject=enabled; '
      : '';
  return `${condition}to end these calls now, run: ${commands.join('; ')}`;
}

function countOf(count: number, unit: Reach['unit']): string {
  const plural = unit === 'process' ? 'processes' : `${unit}s`;
  return `${withCommas(String(count))} ${count === 1 ? unit : plural}`;
}
