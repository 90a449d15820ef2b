// The part `key` of a stop's target: globs for the values of custom parts, such as `label:team=research,tag:job=eval-*`.

import type { CallKeys, CustomPart } from '../call/call.ts';
import { isCustomPart } from '../call/custom-parts.ts';
import type { StopTarget } from '../policy/stop-rule.ts';
import { matchesValue } from '../policy/value/glob.ts';

type KeyGlob = readonly [part: CustomPart, glob: string];

/** Parses the pairs. Returns undefined unless each has a custom part and a glob. */
export function parseKeyGlobs(key: string): KeyGlob[] | undefined {
  const pairs = key.split(',');
  const globs = pairs.flatMap((pair): KeyGlob[] => {
    const [, part = '', glob = ''] = /^([^=]+)=(.+)$/.exec(pair) ?? [];
    return isCustomPart(part) ? [[part, glob]] : [];
  });
  return globs.length === pairs.length ? globs : undefined;
}

/** A call that started before any rule referred to a part has no value for it, and matches no glob. */
export function coversKeys({ key }: StopTarget, keys: CallKeys | undefined): boolean {
  const matches = ([part, glob]: KeyGlob): boolean =>
    keys?.[part] !== undefined && matchesValue(glob, keys[part]);
  return key === undefined || parseKeyGlobs(key)?.every(matches) === true;
}
