// Warns about tool rules that cover fewer calls than they seem to.

import { UNIT_TABLE } from '../../call/unit.ts';
import { countsAgentTools, isSpecificGlob, matchesAgentTools, targetsTools } from '../agent-tools.ts';
import type { Limit, Policy } from '../policy.ts';
import { readsAttribute } from '../when/when.ts';
import { warnAboutToolGlobs } from './glob-warnings.ts';

/** The documentation page on tools that are not covered. */
export const TOOLS_PAGE = 'docs/explanation/tool-rules.md#which-tools-are-covered';

/** One warning for each rule that excludes tools inside the agent, or has no effect. */
export function warnAboutTools(policy: Policy): string[] {
  return [
    ...warnAboutToolGlobs(policy),
    ...(policy.agentTools === undefined ? warnAboutAllTools(policy) : []),
    ...policy.limits.flatMap((limit, at) => {
      const cause = explainUncountedTools(limit, policy);
      return cause === undefined
        ? []
        : [`spec.limits[${at}] does not apply to tools inside the agent: ${cause}`];
    }),
    ...(policy.agentTools === 'Named' ? [] : warnAboutUpstreamLimits(policy)),
    ...warnAboutIdleFields(policy),
  ];
}

/** Lists the restrictions and limits that would have no effect if all tools ran inside the agent. */
export function fieldsForToolServers(policy: Policy): string[] {
  const { restrictedTools, restrictedCalls, allowedTools, limits, agentTools = 'Named' } = policy;
  const namesNone = (globs: readonly string[]): boolean =>
    agentTools === 'Named' && globs.length > 0 && !globs.some(isSpecificGlob);
  return [
    ...(namesNone(restrictedTools) ? ['spec.restrictedTools'] : []),
    ...restrictedCalls.flatMap(({ tools }, at) => (namesNone(tools) ? [`spec.restrictedCalls[${at}]`] : [])),
    ...(policy.requireApproval ?? []).flatMap(({ tools }, at) =>
      namesNone(tools) ? [`spec.requireApproval[${at}]`] : [],
    ),
    ...(agentTools === 'Named' && allowedTools !== undefined ? ['spec.allowedTools'] : []),
    ...limits.flatMap((limit, at) =>
      isForToolsAlone(limit) && !countsAgentTools(limit, agentTools) ? [`spec.limits[${at}]`] : [],
    ),
  ];
}

/**
 * Whether the limit counts only tool calls. It also counts other calls if it has `per: [tool]` or kinds other than
 * Tool. A ComputeSeconds limit on an upstream or model may be meant for a model server.
 */
function isForToolsAlone({ unit, match: { kinds, ...match } }: Limit): boolean {
  const mayMeanModels = match.models !== undefined || match.upstreams !== undefined || kinds?.includes('LLM');
  if (
    unit === 'ComputeSeconds' &&
    match.tools === undefined &&
    kinds?.includes('LLM') !== false &&
    mayMeanModels
  )
    return false;
  return kinds?.every((kind) => kind === 'Tool') === true || targetsTools({ unit, per: [], match });
}

/** Warns about rules whose behavior would change with `governAgentTools: All`. */
function warnAboutAllTools(policy: Policy): string[] {
  const { restrictedTools, restrictedCalls, requireApproval = [], allowedTools, limits } = policy;
  const leavesOut = (field: string, change: string): string[] => [
    `spec.${field} does not apply to tools inside the agent, such as Bash and Read: set governAgentTools: All to ${change} ` +
      '(or governAgentTools: Named to keep the current behavior)',
  ];
  const allowsAll = allowedTools === undefined || allowedTools.includes('*');
  return [
    ...(restrictedTools.every(isSpecificGlob) ? [] : leavesOut('restrictedTools', 'deny them')),
    ...restrictedCalls.flatMap(({ tools }, at) =>
      tools.every(isSpecificGlob) ? [] : leavesOut(`restrictedCalls[${at}]`, 'deny their calls too'),
    ),
    ...requireApproval.flatMap(({ tools }, at) =>
      tools.every(isSpecificGlob)
        ? []
        : leavesOut(`requireApproval[${at}]`, 'require approval for their calls too'),
    ),
    ...(allowsAll ? [] : leavesOut('allowedTools', 'deny the unlisted ones')),
    ...limits.flatMap((limit, at) =>
      countsAgentTools(limit, 'All') && !limit.match.tools?.every(isSpecificGlob) && !limit.match.upstreams
        ? leavesOut(`limits[${at}]`, 'count them')
        : [],
    ),
  ];
}

/**
 * If a limit seems to apply to tools inside the agent but does not, explains why. Returns undefined for any other
 * limit.
 */
function explainUncountedTools(limit: Limit, { agentTools }: Policy): string | undefined {
  const { unit, match } = limit;
  if (match.upstreams !== undefined) return undefined;
  const { measure } = UNIT_TABLE[unit];
  if (measure === 'time' || measure === 'occupancy')
    return matchesAgentTools(limit, agentTools ?? 'Named')
      ? `unit ${unit} cannot measure them (to limit tool servers, list them in match.upstreams)`
      : undefined;
  const { when, kinds } = match;
  if (unit !== 'Requests' || when === undefined || kinds !== undefined || agentTools === 'Named')
    return undefined;
  return !targetsTools(limit) && (readsAttribute(when, 'tool') || readsAttribute(when, 'args'))
    ? 'list them in match.tools in addition to match.when (or set governAgentTools: Named to keep the current behavior)'
    : undefined;
}

/**
 * Warns about `match.upstreams` on tool limits. A call to a tool inside the agent is attributed to the model's
 * upstream, and this code cannot determine which upstreams serve models.
 */
function warnAboutUpstreamLimits({ limits }: Policy): string[] {
  return limits.flatMap((limit, at) =>
    countsAgentTools(limit, 'Named') && limit.match.upstreams?.includes('*') === false
      ? [
          `spec.limits[${at}] counts tools inside the agent only if match.upstreams includes the upstream of their model: ` +
            'remove match.upstreams to always count them (or set governAgentTools: Named to keep the current behavior)',
        ]
      : [],
  );
}

function warnAboutIdleFields(policy: Policy): string[] {
  const { restrictedTools, restrictedActions, allowedTools, agentTools } = policy;
  const deniesTools =
    restrictedTools.length + restrictedActions.length > 0 ||
    (allowedTools !== undefined && agentTools === 'All');
  return [
    ...(policy.hideRestrictedTools && !deniesTools
      ? ['spec.hideRestrictedTools has no effect: this policy does not deny any model-requested tool by name']
      : []),
    ...(policy.mode === 'Shadow' && policy.longRunning.length > 0
      ? ['spec.longRunning has no effect in mode Shadow']
      : []),
  ];
}
