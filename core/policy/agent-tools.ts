// Which rules hold for tools that are seen only in the answer of a model: those that name a tool, and with `governAgentTools: All`
// those that speak of all tools (docs/adr/0023).

import type { Call } from '../call/call.ts';
import type { AgentTools, Limit } from './policy.ts';
import { matchesGlob } from './value/glob.ts';

/** Has the glob anything but wildcards? */
export function namesTool(glob: string): boolean {
  return /[^*?]/.test(glob);
}

/** Servers differ in whether they tell letter case apart in a tool's name; a rule must hold on all of them. */
export function matchesTool(globs: readonly string[], names: readonly string[]): boolean {
  return names.some((name) => {
    const lower = name.toLowerCase();
    return globs.some((glob) => matchesGlob(glob.toLowerCase(), lower));
  });
}

/** Do these globs of a policy hold for this call? */
export function coversTool(globs: readonly string[], agentTools: AgentTools, call: Call): boolean {
  const mustName = call.isFromModel === true && agentTools === 'Named';
  return matchesTool(mustName ? globs.filter(namesTool) : globs, call.toolNames);
}

type Counting = Pick<Limit, 'unit' | 'per' | 'match'>;

/** Is this a limit on tools, rather than on calls of every kind? */
export function speaksOfTools({ unit, per, match: { tools, kinds } }: Counting): boolean {
  const isToolUnit = unit === 'ToolCalls' || unit === 'ComputeSeconds';
  return isToolUnit || tools !== undefined || kinds?.includes('Tool') === true || per.includes('tool');
}

/** Does this limit match some tool call in the answer of a model, whatever it counts? */
export function matchesAgentTools(limit: Counting, agentTools: AgentTools): boolean {
  const { tools, kinds, models } = limit.match;
  if (models !== undefined || kinds?.includes('Tool') === false) return false;
  return agentTools === 'All' ? speaksOfTools(limit) : tools?.some(namesTool) === true;
}

/** Can it count such a call? Nobody sees the tool run, so only calls and their arguments are counted. */
export function countsAgentTools(limit: Counting, agentTools: AgentTools): boolean {
  const { unit } = limit;
  return (
    (unit === 'ToolCalls' || unit === 'Requests' || unit === 'ArgumentSum') &&
    matchesAgentTools(limit, agentTools)
  );
}
