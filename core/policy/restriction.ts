// One common form for `restrictedTools`, `allowedTools`, `restrictedActions` and `restrictedCalls`.

import { ACTION_SETS, type ToolAction } from '../action/actions.ts';
import { actionsOfCall, actionsOfMethod, unconditionalActionsOf } from '../action/call-actions.ts';
import { hasUnparsedCommand } from '../action/call-commands.ts';
import { markIfOnlyParameters } from '../call/arguments.ts';
import { type Call, UNREADABLE_ARGS } from '../call/call.ts';
import { writtenToolOf } from '../call/tool-name.ts';
import { coversCall, coversTool, matchesTool, mustBeNamed } from './agent-tools.ts';
import type { ToolRule } from './plan.ts';
import type { RestrictedCall } from './policy.ts';
import { actionsIn } from './tool-list.ts';
import { type CallCondition, compileWhen, readsAttribute, readWhen } from './when/when.ts';

/** A rule that forbids a call if `covers` matches the call and `condition` is true. */
export type Restriction = {
  readonly rule: ToolRule;
  /** The phrase that follows "does not allow" in a denial. */
  readonly what: string;
  /** Reads only `kind`, `tool`, `isNamedInBody`, `toolNames`, `isFromModel`, `isWrapper` and the call's actions. */
  covers(call: Call): boolean;
  /** If absent, all covered calls are forbidden. */
  readonly condition?: CallCondition;
  /** True if the condition reads the call's arguments. */
  readonly readsArgs?: boolean;
  /**
   * Explains why a call is forbidden, by naming the rule and its result. The string never contains text from the call.
   */
  readonly toCause?: (call: Call) => string;
};

/** All restrictions of one policy. */
export function restrictionsOf(rule: ToolRule): Restriction[] {
  const covers = (call: Call): boolean =>
    coversTool(rule.restricted, rule.agentTools, call) || isUnlisted(rule, call);
  return [
    { rule, what: 'this tool', covers },
    ...[...actionsIn(rule.restricted), ...rule.restrictedActions].flatMap((action) =>
      restrictAction(rule, action),
    ),
    ...rule.restrictedCalls.map((restricted, at) => restrictCall(rule, restricted, at)),
  ];
}

function isUnlisted({ allowed, agentTools }: ToolRule, call: Call): boolean {
  if (allowed === undefined || call.toolNames.length === 0) return false;
  if (mustBeNamed(call, agentTools)) return false;
  return !matchesTool(allowed, ownNamesOf(call));
}

/**
 * The names that `allowedTools` is checked against. A caller cannot get a tool allowed by putting an allowed name into
 * the path of an MCP call, or after the tool's own segment.
 */
function ownNamesOf(call: Call): readonly string[] {
  const { kind, toolNames, isNamedInBody } = call;
  if (isNamedInBody) return toolNames.slice(0, 2);
  const tool = writtenToolOf(call);
  return kind === 'Tool' ? toolNames : [...toolNames.slice(0, Math.max(0, toolNames.indexOf(tool))), tool];
}

function restrictAction(rule: ToolRule, action: ToolAction): Restriction[] {
  const { what } = ACTION_SETS[action];
  return [
    {
      rule,
      what,
      covers: (call) => [...unconditionalActionsOf(call), ...actionsOfMethod(call)].includes(action),
    },
    {
      rule,
      what,
      readsArgs: true,
      covers: ({ toolNames }) => toolNames.length > 0,
      condition: (call) => !hasUnparsedCommand(call) && actionsOfCall(call).includes(action),
    },
    {
      rule,
      what: `${what}, which a command that cannot be parsed may hide`,
      readsArgs: true,
      covers: ({ toolNames }) => toolNames.length > 0,
      condition: hasUnparsedCommand,
    },
  ];
}

function restrictCall(rule: ToolRule, { tools, when }: RestrictedCall, at: number): Restriction {
  const readsArgs = readsAttribute(when, 'args');
  const name = `restrictedCalls[${at}]`;
  // An expression that fails to evaluate counts as true, and so does its negation. A failure is therefore detected when
  // both are true. The negation may exceed the length or depth limits.
  const opposite = oppositeOf(when);
  const isInDoubt = readWhen(opposite).kind === 'valid' ? toCondition(opposite, rule) : undefined;
  return {
    rule,
    readsArgs,
    what: readsArgs ? 'this tool with these arguments' : 'this call of the tool',
    covers: (call) => coversCall(tools, rule.agentTools, call),
    condition: toCondition(when, rule),
    toCause: (call) => {
      // With a list claim, the expression and its negation can both be true, for different members.
      const hasList = Object.values(call.keys ?? {}).some((value) => typeof value === 'object');
      if (isInDoubt === undefined || hasList) return name;
      return `${name} ${isInDoubt(call) ? 'cannot be evaluated' : 'is true'}`;
    },
  };
}

/** Negates an expression. Handles expressions that end in a comment. */
export function oppositeOf(when: string): string {
  return `!(${when}\n)`;
}

/** Compiles a condition. Missing arguments count as unreadable, so a condition that reads them is true. */
export function toCondition(when: string, { knownDomains }: ToolRule): CallCondition {
  const holds = compileWhen(when, knownDomains);
  // Otherwise a has() check could be bypassed by sending arguments where the sidecar does not read them, such as in the
  // path.
  return (call) => {
    const args = call.args === undefined ? UNREADABLE_ARGS : markIfOnlyParameters(call.args);
    return holds(args === call.args ? call : { ...call, args });
  };
}
