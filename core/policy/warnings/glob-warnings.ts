// Warns about globs that are valid but probably match nothing.

import { ACTIONS } from '../../action/actions.ts';
import { didYouMean } from '../did-you-mean.ts';
import type { Policy } from '../policy.ts';
import { isActionEntry, toActionEntry } from '../tool-list.ts';
import { matchesGlob } from '../value/glob.ts';

const REGEX_RUN = /\.[*+]/g;

/** One warning for each tool glob that is written as a regular expression or a list, or that looks like an action. */
export function warnAboutToolGlobs(policy: Policy): string[] {
  const { restrictedTools, allowedTools = [], restrictedCalls, limits, longRunning, stops } = policy;
  return [
    ...warnAboutGlobs('restrictedTools', restrictedTools),
    ...warnAboutGlobs('allowedTools', allowedTools, false),
    ...restrictedCalls.flatMap(({ tools }, at) => warnAboutGlobs(`restrictedCalls[${at}].tools`, tools)),
    ...(policy.requireApproval ?? []).flatMap(({ tools }, at) =>
      warnAboutGlobs(`requireApproval[${at}].tools`, tools),
    ),
    ...limits.flatMap(({ match }, at) => warnAboutGlobs(`limits[${at}].match.tools`, match.tools ?? [])),
    ...stops.flatMap(({ target: { tool } }, at) => warnAboutGlobs(`stops[${at}].tool`, tool ? [tool] : [])),
    ...longRunning.flatMap(({ tools }, at) => warnAboutGlobs(`longRunning[${at}].tools`, tools, false)),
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
          `spec.limits[${at}].match.upstreams contains "${glob}", which matches no configured upstream, ` +
          `unless a flyball mcp server, limited() or a gRPC caller uses a matching name${meant === undefined ? '' : ` (did you mean "${meant}"?)`}`
        );
      }),
  );
}

/**
 * Finds the action in `Push`, or behind a misspelled prefix as in `actions:Push`. A bare name must match in case,
 * because `push` is a likely tool.
 */
function findMeantAction(glob: string): string | undefined {
  const [, prefix, name = ''] = /^(\w+)[:;./=]+(.*)/.exec(glob) ?? [];
  if (prefix === undefined) return ACTIONS.find((action) => action === glob);
  const isMisspelled = !isActionEntry(glob) && didYouMean(prefix, ['action']) !== undefined;
  return isMisspelled ? didYouMean(name, ACTIONS) : undefined;
}

function warnAboutGlobs(field: string, globs: readonly string[], takesActions = true): string[] {
  return globs.flatMap((glob) => {
    const action = takesActions ? findMeantAction(glob) : undefined;
    if (action !== undefined && !globs.includes(toActionEntry(action)))
      return `spec.${field} contains "${glob}", which is the name of a tool: for the action, use "${toActionEntry(action)}"`;
    const meant = glob
      .replaceAll(REGEX_RUN, '*')
      .split(',')
      .filter((name) => name !== '');
    if (meant.length === 0 || meant[0] === glob) return [];
    const fix = `use "${meant.join('", "')}"`;
    return glob.includes(',')
      ? `spec.${field} contains "${glob}", which is treated as a single name, not a comma-separated list: ${fix}`
      : `spec.${field} contains "${glob}", but a dot in a glob matches only a literal dot: ${fix} (or .?* if the dot is intentional)`;
  });
}
