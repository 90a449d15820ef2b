// The part `key` of a stop's target: globs for the values of custom parts, such as `label:team=research,tag:job=eval-*`.

import type { CustomPart, CustomValues } from '../call/call.ts';
import { isCustomPart } from '../call/custom-parts.ts';
import { matchesValue } from '../key/overrides.ts';
import type { StopTarget } from '../policy/stop-rule.ts';

type KeyGlob = readonly [part: CustomPart, glob: string];

/** Undefined unless each pair has a custom part and a glob. */
export function parseKeyGlobs(key: string): KeyGlob[] | undefined {
  const pairs = key.split(',');
  const globs = pairs.flatMap((pair): KeyGlob[] => {
    const [, part = '', glob = ''] = /^([^=]+)=(.+)$/.exec(pair) ?? [];
    return isCustomPart(part) ? [[part, glob]] : [];
  });
  return globs.length === pairs.length ? globs : undefined;
}

const PARSED = new WeakMap<StopTarget, readonly KeyGlob[]>();

/** None if the target has no `key`. Each target is parsed once. */
export function keyGlobsOf(target: StopTarget): readonly KeyGlob[] {
  if (target.key === undefined) return [];
  const globs = PARSED.get(target) ?? parseKeyGlobs(target.key) ?? [];
  PARSED.set(target, globs);
  return globs;
}

/** A call that began before anything named a part lacks it, and no glob matches that. */
export function coversKeys(target: StopTarget, keys: CustomValues | undefined): boolean {
  return keyGlobsOf(target).every(([part, glob]) => {
    const value = keys?.[part];
    return value !== undefined && matchesValue(glob, value);
  });
}
