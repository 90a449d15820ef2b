// Warns about globs that are valid but probably match nothing.

import { didYouMean } from '../did-you-mean.ts';
import type { Policy } from '../policy.ts';
import { matchesGlob } from '../value/glob.ts';

const REGEX_RUN = /\.[*+]/g;

/** One warning for each tool glob that is written as a regular expression, or as a comma-separated list. */
export function warnAboutToolGlobs(policy: Policy): string[] {
  const { restrictedTools, allowedTools = [], restrictedCalls, limits, longRunning } = policy;
  return [
    ...warnAboutGlobs('restrictedTools', restrictedTools),
    ...warnAboutGlobs('allowedTools', allowedTools),
    ...restrictedCalls.flatMap(({ tools }, at) => warnAboutGlobs(`restrictedCalls[${at}].tools`, tools)),
    ...(policy.requireApproval ?? []).flatMap(({ tools }, at) =>
      warnAboutGlobs(`requireApproval[${at}].tools`, tools),
    ),
    ...limits.flatMap(({ match }, at) => warnAboutGlobs(`limits[${at}].match.tools`, match.tools ?? [])),
    ...longRunning.flatMap(({ tools }, at) => warnAboutGlobs(`longRunning[${at}].tools`, tools)),
  ];
}

/** One warning for each glob in `match.upstreams` that matches none of these names. */
export function warnAboutUpstreams({ limits }: Policy, names: readonly string[]): string[] {
  return limits.flatMap(({ match: { upstreams = [] } }, at) =>
    upstreams
      .filter((glob) => !names.some((name) => matchesGlob(glob, name)))
      .map((glob) => {
        const meant = didYouMean(glob, names);
        return (
          `spec.limits[${at}].match.upstreams has "${glob}", which matches no upstream here, ` +
          `unless a server of flyball mcp, limited() or a gRPC caller takes such a name${meant === undefined ? '' : ` (did you mean "${meant}"?)`}`
        );
      }),
  );
}

function warnAboutGlobs(field: string, globs: readonly string[]): string[] {
  return globs.flatMap((glob) => {
    const meant = glob
      .replaceAll(REGEX_RUN, '*')
      .split(',')
      .filter((name) => name !== '');
    if (meant.length === 0 || meant[0] === glob) return [];
    const fix = `write "${meant.join('", "')}"`;
    return glob.includes(',')
      ? `spec.${field} has "${glob}", which is one name with a comma in it: ${fix}`
      : `spec.${field} has "${glob}", a glob that matches only names with a dot there: ${fix} (.?* where the dot is meant)`;
  });
}
