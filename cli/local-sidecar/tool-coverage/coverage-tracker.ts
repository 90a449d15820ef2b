// Finds which of an agent's tools each action in its policies covers.

import type { ToolAction } from '../../../core/action/actions.ts';
import {
  conditionalActionsOf,
  type KnownTool,
  unconditionalActionsOf,
} from '../../../core/action/call-actions.ts';
import { namesOfTool } from '../../../core/call/tool-name.ts';
import type { Policy } from '../../../core/policy/policy.ts';
import { namedActionsOf } from '../../../core/policy/tool-list.ts';
import { cleanId } from '../../../sidecar/identity/identity.ts';
import type { Run } from '../../../sidecar/protocol/json/known-runs.ts';
import { unseenParts } from '../../../sidecar/protocol/json/text-search.ts';
import { findAnnouncedTools } from '../../../sidecar/protocol/tool-calls/announced-tools.ts';
import { toPlainName } from '../../../sidecar/protocol/tool-calls/notice.ts';
import type { OfferedTools } from '../../../sidecar/steps/model-tools/offered-tools.ts';
import type { ToolSet } from '../../../sidecar/steps/model-tools/tool-set.ts';
import { isUncovered } from './uncovered-tools.ts';

/** Maximum number of tools that are reported. Rules still apply to the others. */
export const MAX_TRACKED_TOOLS = 1_024;

/** The tools that perform an action in every call, and those that perform it with some arguments. */
export type CoveredTools = {
  readonly action: string;
  readonly always: readonly string[];
  readonly byArguments: readonly string[];
};

/** `toolCoverage` in the JSON summary. Tool names are sorted, and safe to print. */
export type ToolCoverage = {
  readonly agent: string;
  readonly actions: readonly CoveredTools[];
  /** The tools that may write, and that no rule covers by name or action. Empty if no policy names an action. */
  readonly uncoveredTools: readonly string[];
  readonly removedProviderTools: readonly string[];
  /** Whether the agent has more than `MAX_TRACKED_TOOLS` tools. */
  readonly truncated: boolean;
};

/** Collects the tools of a run. They are classified only for the report, to keep that off the request path. */
export class CoverageTracker {
  #agent = '';
  #policies: readonly Policy[] = [];
  #actions: readonly ToolAction[] = [];
  readonly #tools = new Map<string, KnownTool>();
  readonly #removed = new Set<string>();
  /** Requests with the same tools share one `ToolSet`. */
  readonly #recorded = new WeakSet<ToolSet>();
  /** The parts of the conversation that were already searched for announced tools. */
  readonly #searched = new WeakSet<Run>();
  #isTruncated = false;

  /** Whether any tool was seen. If not, the report says nothing about the agent. */
  get hasTools(): boolean {
    return this.#tools.size + this.#removed.size > 0;
  }

  /** Sets the active policies that select the agent. */
  loaded(policies: readonly Policy[], agent: string): void {
    this.#agent = toPlainName(agent);
    this.#policies = policies;
    this.#actions = namedActionsOf({
      rules: policies.flatMap(({ limits }) => limits),
      tools: policies.map((policy) => ({ ...policy, restricted: policy.restrictedTools })),
    });
  }

  /** Records the tools of a model request. */
  offered({ toolSet, removed, body }: OfferedTools): void {
    for (const { names, isRunByProvider } of removed)
      if (isRunByProvider && this.#fits(this.#removed, labelOf(names))) this.#removed.add(labelOf(names));
    if (toolSet === undefined) return;
    for (const name of unseenParts(body, this.#searched).flatMap(findAnnouncedTools))
      if (!this.#tools.has(name)) this.add({ toolNames: namesOfTool(name) });
    if (this.#recorded.has(toolSet)) return;
    this.#recorded.add(toolSet);
    for (const [at, toolNames] of toolSet.names.entries())
      this.add({ toolNames, actionParameters: toolSet.parameters.get(toolSet.keys[at] ?? '')?.parameters });
  }

  /** Records one tool. Its schema from a request is merged with the annotations from its server. */
  add({ toolNames, actionParameters, isDestructive }: KnownTool): void {
    const label = labelOf(toolNames);
    if (!this.#fits(this.#tools, label)) return;
    this.#tools.set(label, {
      ...(this.#tools.get(label) ?? { toolNames: toolNames.map(cleanId) }),
      ...(actionParameters?.length ? { actionParameters } : {}),
      ...(isDestructive && { isDestructive }),
    });
  }

  /** Returns the coverage so far, or undefined if no policy names an action and no provider-run tool was removed. */
  report(): ToolCoverage | undefined {
    if (this.#actions.length + this.#removed.size === 0) return undefined;
    const toolsWith = (action: ToolAction, actionsOf: typeof conditionalActionsOf): string[] =>
      [...this.#tools].flatMap(([label, tool]) => (actionsOf(tool).includes(action) ? [label] : [])).sort();
    return {
      agent: this.#agent,
      actions: this.#actions.map((action) => {
        const always = toolsWith(action, unconditionalActionsOf);
        const byArguments = toolsWith(action, conditionalActionsOf).filter((tool) => !always.includes(tool));
        return { action, always, byArguments };
      }),
      uncoveredTools: [...this.#tools]
        .flatMap(([label, tool]) =>
          this.#actions.length > 0 && isUncovered(tool, this.#policies, this.#actions) ? [label] : [],
        )
        .sort(),
      removedProviderTools: [...this.#removed].sort(),
      truncated: this.#isTruncated,
    };
  }

  #fits(labels: Pick<ReadonlySet<string>, 'has' | 'size'>, label: string): boolean {
    const fits = labels.size < MAX_TRACKED_TOOLS || labels.has(label);
    this.#isTruncated ||= !fits;
    return fits;
  }
}

/** Prefers the name that includes the server, because two servers may have tools of the same name. */
function labelOf(names: readonly string[]): string {
  return toPlainName(names.find((name) => name.startsWith('mcp__')) ?? names[0] ?? '');
}
