// Determines which rules apply to tools that run inside the agent. The sidecar sees calls to these tools only in model
// responses. Rules that name the tool always apply. Rules for all tools apply too, except with `governAgentTools: Named`
// (design/adr/0024-withheld-tool-calls.md).

import type { ToolAction } from '../action/actions.ts';
import { actionsOfCall } from '../action/call-actions.ts';
import type { Call } from '../call/call.ts';
import { isRecordedAs } from '../call/tool-name.ts';
import { UNIT_TABLE } from '../call/unit.ts';
import type { AgentTools, Limit } from './policy.ts';
import { actionsIn } from './tool-list.ts';
import { matchesGlob } from './value/glob.ts';

/** Whether the glob has any character that is not a wildcard. */
export function isSpecificGlob(glob: string): boolean {
  return /[^*?]/.test(glob);
}

/**
 * Whether any name matches any glob. Ignores case: some servers do, and a rule must apply on all servers. A name also
 * matches its redacted form, which is all that a person or a log may know of it.
 */
export function matchesTool(globs: readonly string[], names: readonly string[]): boolean {
  return names.some((name) => {
    const lower = name.toLowerCase();
    return globs.some((glob) => matchesName(glob.toLowerCase(), lower));
  });
}

function matchesName(glob: string, name: string): boolean {
  return matchesGlob(glob, name) || isRecordedAs(name, glob) || isRecordedAs(glob, name);
}

/**
 * Whether a rule must name the tool explicitly to govern this call. This depends on the `agentTools` setting, and
 * applies only to tools that run inside the agent.
 */
export function mustBeNamed({ isFromModel, isWrapper }: Call, agentTools: AgentTools): boolean {
  return isFromModel === true && (agentTools === 'Named' || isWrapper === true);
}

/** Whether a list of tools in a policy applies to the call, by a name or by an action. */
export function coversCall(entries: readonly string[], agentTools: AgentTools, call: Call): boolean {
  return coversTool(entries, agentTools, call) || matchingActions(entries, call).length > 0;
}

/** The actions among these entries that the call performs. */
export function matchingActions(entries: readonly string[], call: Call): ToolAction[] {
  return actionsIn(entries).filter((action) => actionsOfCall(call).includes(action));
}

/** Whether these tool globs of a policy match a name of the call. */
export function coversTool(globs: readonly string[], agentTools: AgentTools, call: Call): boolean {
  return matchesTool(mustBeNamed(call, agentTools) ? globs.filter(isSpecificGlob) : globs, call.toolNames);
}

type Counting = Pick<Limit, 'unit' | 'per' | 'match'>;

/** Whether the limit targets tools, rather than calls of every kind. */
export function targetsTools({ unit, per, match: { tools, kinds } }: Counting): boolean {
  const isToolUnit = UNIT_TABLE[unit].targetsTools === true;
  return isToolUnit || tools !== undefined || kinds?.includes('Tool') === true || per.includes('tool');
}

/** Whether the limit can match a tool call in a model response, regardless of its unit. */
export function matchesAgentTools(limit: Counting, agentTools: AgentTools): boolean {
  const { tools, kinds, models } = limit.match;
  if (models !== undefined || kinds?.includes('Tool') === false) return false;
  return agentTools === 'All' ? targetsTools(limit) : tools?.some(isSpecificGlob) === true;
}

/**
 * Whether the limit can count a tool call in a model response. The sidecar does not see the tool run, so it can count
 * only calls and arguments.
 */
export function countsAgentTools(limit: Counting, agentTools: AgentTools): boolean {
  const { measure } = UNIT_TABLE[limit.unit];
  return (measure === 'count' || measure === 'argument') && matchesAgentTools(limit, agentTools);
}
