// Warns about tool rules that cover fewer calls than they seem to.

import { UNIT_TABLE } from '../../call/unit.ts';
import { countsAgentTools, isSpecificGlob, matchesAgentTools, targetsTools } from '../agent-tools.ts';
import { agentToolsOf, type Limit, type Policy } from '../policy.ts';
import { readsAttribute } from '../when/when.ts';
import { warnAboutToolGlobs } from './glob-warnings.ts';

/** The documentation page on tools that are not covered. */
export const TOOLS_PAGE = 'docs/explanation/tool-rules.md#which-tools-are-covered';

/** One warning for each rule that excludes tools inside the agent, or has no effect. */
export function warnAboutTools(policy: Policy): string[] {
  return [
    ...warnAboutToolGlobs(policy),
    ...warnAboutAllowedEndpoint(policy),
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
  const { restrictedTools, restrictedCalls, allowedTools, limits } = policy;
  const agentTools = agentToolsOf(policy);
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

/**
 * If the policy has rules that reach tools inside the agent only because `governAgentTools` defaults to `All`, returns a
 * sentence that names them. It is not among the policy's warnings, which every start prints, because the default is
 * usually what the author means.
 */
export function describeGeneralRules(policy: Policy): string | undefined {
  if (policy.agentTools !== undefined) return undefined;
  const { restrictedTools, restrictedCalls, requireApproval = [], allowedTools, limits } = policy;
  const isGeneral = (globs: readonly string[]): boolean => !globs.every(isSpecificGlob);
  const fields = [
    ...(isGeneral(restrictedTools) ? ['restrictedTools'] : []),
    ...restrictedCalls.flatMap(({ tools }, at) => (isGeneral(tools) ? [`restrictedCalls[${at}]`] : [])),
    ...requireApproval.flatMap(({ tools }, at) => (isGeneral(tools) ? [`requireApproval[${at}]`] : [])),
    ...(allowedTools === undefined || allowedTools.includes('*') ? [] : ['allowedTools']),
    ...limits.flatMap((limit, at) =>
      countsAgentTools(limit, 'All') && isGeneral(limit.match.tools ?? ['*']) ? [`limits[${at}]`] : [],
    ),
  ].map((field) => `spec.${field}`);
  if (fields.length === 0) return undefined;
  return (
    `${fields.join(', ')} also ${fields.length === 1 ? 'applies' : 'apply'} to tools inside the agent, such as Bash and Read, ` +
    'unlike in Flyball 0.7: set governAgentTools: All to confirm this, or governAgentTools: Named to exempt them'
  );
}

/**
 * If a limit seems to apply to tools inside the agent but does not, explains why. Returns undefined for any other
 * limit.
 */
function explainUncountedTools(limit: Limit, policy: Policy): string | undefined {
  const agentTools = agentToolsOf(policy);
  const { unit, match } = limit;
  if (match.upstreams !== undefined) return undefined;
  const { measure } = UNIT_TABLE[unit];
  if (measure === 'time' || measure === 'occupancy')
    return matchesAgentTools(limit, agentTools)
      ? `unit ${unit} cannot measure them (to limit tool servers, list them in match.upstreams)`
      : undefined;
  const { when, kinds } = match;
  if (unit !== 'Requests' || when === undefined || kinds !== undefined || agentTools === 'Named')
    return undefined;
  return !targetsTools(limit) && (readsAttribute(when, 'tool') || readsAttribute(when, 'args'))
    ? 'list them in match.tools in addition to match.when (or set governAgentTools: Named if it is meant for tool servers)'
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
            'remove match.upstreams to always count them (or set governAgentTools: Named if it is meant for tool servers)',
        ]
      : [],
  );
}

/** `mcp` is the usual path of an MCP server, but only the message names its tool. */
function warnAboutAllowedEndpoint({ allowedTools = [] }: Policy): string[] {
  return allowedTools.includes('mcp') && !allowedTools.some((glob) => glob.startsWith('mcp__'))
    ? [
        'spec.allowedTools contains "mcp", which allows no MCP tool: for all tools of a server, use "mcp__NAME__*"',
      ]
    : [];
}

function warnAboutIdleFields(policy: Policy): string[] {
  const { restrictedTools, restrictedActions, allowedTools } = policy;
  const deniesTools =
    restrictedTools.length + restrictedActions.length > 0 ||
    (allowedTools !== undefined && agentToolsOf(policy) === 'All');
  return [
    ...(policy.hideRestrictedTools && !deniesTools
      ? ['spec.hideRestrictedTools has no effect: this policy does not deny any model-requested tool by name']
      : []),
    ...(policy.mode === 'Shadow' && policy.longRunning.length > 0
      ? ['spec.longRunning has no effect in mode Shadow']
      : []),
  ];
}
