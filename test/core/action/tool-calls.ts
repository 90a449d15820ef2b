// Fixtures for tool calls from each source, and for their policies.

import type { ToolAction } from '../../../core/action/actions.ts';
import { actionsOfCall } from '../../../core/action/call-actions.ts';
import { findActionParameters } from '../../../core/action/tool-schema.ts';
import type { Call } from '../../../core/call/call.ts';
import { createToolCost } from '../../../core/call/cost.ts';
import { namesOfTool } from '../../../core/call/tool-name.ts';
import type { DecideRequest } from '../../../core/chain/decide-request.ts';
import { Decider } from '../../../core/decide/decider.ts';
import { parsePolicy } from '../../../core/policy/parse.ts';
import { type PolicySet, planPolicySet } from '../../../core/policy/plan.ts';
import type { Policy } from '../../../core/policy/policy.ts';
import { withSpec } from '../policy/policies.ts';
import { createCall } from '../sample-rules.ts';

export const BOUNDS = { maxBuckets: 100, maxKeysPerAgent: 100, maxChains: 100 };

/** A call that reaches the sidecar. */
export function arriving(name: string, args: Call['args'] = {}): Call {
  const toolNames = namesOfTool(name);
  return createCall({
    kind: 'Tool',
    tool: toolNames[0] ?? name,
    toolNames,
    args,
    upstream: 'mail',
    model: 'unknown',
  });
}

/** A tool call in a model's response. */
export function fromModel(name: string, args: Call['args'] = {}): Call {
  return { ...arriving(name, args), isFromModel: true, upstream: 'openai', model: 'm' };
}

/** The actions that a tool's schema reveals in these arguments, without those of the tool's name. */
export function actionsBySchema(tool: string, schema: unknown, args: Call['args']): readonly ToolAction[] {
  const { parameters } = findActionParameters({ name: tool, schema });
  return actionsOfCall({ ...fromModel('renamed', args), tool, actionParameters: parameters });
}

export function requestOf(call: Call): DecideRequest {
  const cost = createToolCost({ learnedMs: 0, strictMs: 0 });
  return { call, cost, metering: 'complete', hold: { maxHoldMs: 0 }, callerHash: () => 0 };
}

/** A policy with only this `spec`. */
export function policyWith(spec: object): Policy {
  const parsed = parsePolicy(withSpec({ limits: undefined, ...spec }));
  if (parsed.kind === 'invalid') throw new Error(JSON.stringify(parsed.problems));
  return parsed.policy;
}

export function planOf(...specs: readonly object[]): PolicySet {
  return planPolicySet(specs.map(policyWith), { labels: {}, namespaceLabels: {} }, 1);
}

export function deciderOf(...specs: readonly object[]): Decider {
  const decider = new Decider(BOUNDS);
  decider.apply(planOf(...specs), 0);
  return decider;
}

/** Reports for each call whether these policies allow it. */
export function allowsUnder(...specs: readonly object[]): (call: Call) => boolean {
  const decider = deciderOf(...specs);
  return (call) => decider.decide(requestOf(call), 0).kind === 'allow';
}

/** Wraps a command line in `depth` shells, each of which reads a here-document with a substitution. */
export function nestDocuments(depth: number, line: string): string {
  return depth === 0 ? line : `sh <<E${depth}\n$(${nestDocuments(depth - 1, line)}\n)\nE${depth}`;
}
