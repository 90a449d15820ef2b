// The entries of a list of tools in a policy or a flag. Each is a glob of tool names, or an action: `action:Push`.

import { ACTIONS, type ToolAction } from '../action/actions.ts';
import { didYouMean } from './did-you-mean.ts';
import type { LimitRule, ToolRule } from './plan.ts';

/** Marks an entry as an action. Without it, `SendMail` is the name of a tool. */
const PREFIX = 'action:';

/** Returns the entry for an action. */
export function toActionEntry(action: string): string {
  return PREFIX + action;
}

const BY_ENTRY = new Map(ACTIONS.map((action) => [toActionEntry(action).toLowerCase(), action]));

/** Whether the entry is written as an action, even an unknown one. Case is ignored, as it is in tool names. */
export function isActionEntry(entry: string): boolean {
  return entry.toLowerCase().startsWith(PREFIX);
}

/** The known actions among these entries. */
export function actionsIn(entries: readonly string[] = []): ToolAction[] {
  return entries.flatMap((entry) => BY_ENTRY.get(entry.toLowerCase()) ?? []);
}

type ListingRules = {
  readonly rules: readonly Pick<LimitRule, 'match'>[];
  readonly tools: readonly Pick<
    ToolRule,
    'restricted' | 'restrictedActions' | 'restrictedCalls' | 'requireApproval'
  >[];
};

/** The actions that these rules name, in the order of `ACTIONS`. */
export function namedActionsOf({ rules, tools }: ListingRules): ToolAction[] {
  const named = [
    ...rules.flatMap(({ match }) => actionsIn(match.tools)),
    ...tools.flatMap(({ restricted, restrictedActions, restrictedCalls, requireApproval = [] }) => [
      ...restrictedActions,
      ...actionsIn(restricted),
      ...[...restrictedCalls, ...requireApproval].flatMap((rule) => actionsIn(rule.tools)),
    ]),
  ];
  return ACTIONS.filter((action) => named.includes(action));
}

/** Returns an error message if the entry names an unknown action. */
export function findUnknownAction(entry: string): string | undefined {
  if (!isActionEntry(entry) || BY_ENTRY.has(entry.toLowerCase())) return undefined;
  const name = entry.slice(PREFIX.length);
  const nearest = didYouMean(name, ACTIONS);
  const fix = nearest ? `did you mean ${toActionEntry(nearest)}?` : `must be one of ${ACTIONS.join(', ')}`;
  return `unknown action "${name}": ${fix}`;
}
