// What rules say about tools whose calls Flyball has not seen, or not seen whole.

import { agentToolKindOf } from '../action/agent-tool-kinds.ts';
import type { Call } from '../call/call.ts';
import { matches } from '../chain/chain-cache.ts';
import { coversCall, isSpecificGlob } from '../policy/agent-tools.ts';
import type { PolicySet, ToolRule } from '../policy/plan.ts';
import type { Stop } from '../policy/stop-rule.ts';
import { actionsIn, namedActionsOf } from '../policy/tool-list.ts';
import { toolsNamedBy } from '../policy/when/when.ts';

type Rules = Pick<PolicySet, 'rules' | 'tools'>;

/** A shell whose command is unknown may perform any action. */
const ANY_ACTION = 'bash';

/**
 * Returns one tool name for each glob and action of these rules, without the prefix of an MCP server. A glob matches its
 * own text, so it stands for all the names that it covers.
 */
export function namedToolsOf({ rules, tools }: Rules, stops: readonly Stop[]): string[] {
  const conditions = [
    ...rules.map(({ match }) => match),
    ...tools.flatMap(({ restrictedCalls, requireApproval = [] }) => [...restrictedCalls, ...requireApproval]),
  ].flatMap(({ when }) => when ?? []);
  const names = [
    ...rules.flatMap(({ match }) => match.tools ?? []),
    ...tools.flatMap(entriesOf),
    ...conditions.flatMap((when) => toolsNamedBy(when)),
    ...stops.flatMap(({ target }) => target.tool ?? []),
  ]
    .filter(isSpecificGlob)
    .map((entry) => (actionsIn([entry]).length > 0 ? ANY_ACTION : entry.replace(/^mcp__.+?__/, '')));
  return [...new Set(names)];
}

/**
 * Whether an enforced limit, condition or action can apply to this call with some arguments. `call` has no arguments, and
 * so counts as every action that its tool can perform.
 */
export function mayMatchRule({ rules, tools }: Rules, stops: readonly Stop[], call: Call): boolean {
  const enforced = {
    rules: rules.filter(({ shadow }) => !shadow),
    tools: tools.filter(({ shadow }) => !shadow),
  };
  const actions = [
    ...namedActionsOf(enforced),
    ...actionsIn(stops.flatMap(({ target }) => target.tool ?? [])),
  ];
  // An edit changes access only by its path, which an unknown argument is not assumed to have.
  if (agentToolKindOf(call) === 'edit' && actions.includes('ChangeAccess')) return true;
  return (
    enforced.rules.some((rule) => matches(rule, call)) ||
    enforced.tools.some((rule) => coversCall(entriesOf(rule), rule.agentTools, call))
  );
}

function entriesOf({
  restricted,
  restrictedActions,
  restrictedCalls,
  requireApproval = [],
}: ToolRule): string[] {
  return [
    ...restricted,
    ...restrictedActions.map((action) => `action:${action}`),
    ...[...restrictedCalls, ...requireApproval].flatMap(({ tools }) => tools),
  ];
}
