// Handles the `key` field of a stop's target. It contains globs for the values of custom key parts, such as
// `label:team=research,tag:job=eval-*`.

import { type CallKeys, type CustomPart, UNKNOWN } from '../call/call.ts';
import { findLabel, isCustomPart } from '../call/custom-parts.ts';
import type { Selectable } from '../policy/plan.ts';
import type { StopTarget } from '../policy/stop-rule.ts';
import { matchesValue } from '../policy/value/glob.ts';

type KeyGlob = readonly [part: CustomPart, glob: string];

/** Parses the `PART=GLOB` pairs. Returns undefined unless every pair has a custom key part and a glob. */
export function parseKeyGlobs(key: string): KeyGlob[] | undefined {
  const pairs = key.split(',');
  const globs = pairs.flatMap((pair): KeyGlob[] => {
    const [, part = '', glob = ''] = /^([^=]+)=(.+)$/.exec(pair) ?? [];
    return isCustomPart(part) ? [[part, glob]] : [];
  });
  return globs.length === pairs.length ? globs : undefined;
}

/**
 * Whether the target's `key` globs match a call. If the call started before any rule referred to a key part, it has no
 * value for that part and matches no glob.
 */
export function coversKeys({ key }: StopTarget, keys: CallKeys | undefined): boolean {
  const matches = ([part, glob]: KeyGlob): boolean =>
    keys?.[part] !== undefined && matchesValue(glob, keys[part]);
  return key === undefined || parseKeyGlobs(key)?.every(matches) === true;
}

/** Whether the target's `key` globs can match calls of a pod. Claims and tags are ignored, because they vary by call. */
export function coversLabels({ key = '' }: StopTarget, pod: Selectable): boolean {
  return (parseKeyGlobs(key) ?? []).every(
    ([part, glob]) => !part.startsWith('label:') || matchesValue(glob, findLabel(pod, part) || UNKNOWN),
  );
}
