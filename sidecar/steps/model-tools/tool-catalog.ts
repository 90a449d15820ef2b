// Records what a sidecar has learned about the tools that agents offer to models. It logs a one-time warning for
// anything that tool rules cannot inspect.

import type { FoundParameters } from '../../../core/action/tool-schema.ts';
import { BoundedMap } from '../../../core/common/bounded-map.ts';
import { type Denial, policyLabel } from '../../../core/denial/denial.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { toPlainName } from '../../protocol/tool-calls/notice.ts';
import { isNew, keyOf, MAX_REMEMBERED_TOOLS } from './tool-keys.ts';
import type { ToolSet } from './tool-set.ts';
import { UnrecognizedTools } from './unrecognized-tools.ts';

/** Looks up the parameters that can perform an action, by a tool's names. Returns undefined if its schema is unknown. */
export type SchemaLookup = (names: readonly string[]) => FoundParameters | undefined;

export class ToolCatalog {
  readonly #log: Pick<Log, 'warn'>;
  /**
   * Keyed by agent and tool. Entries outlive their request, because a provider-stored conversation may call tools that
   * only an earlier request offered.
   */
  readonly #parameters = new BoundedMap<FoundParameters>(MAX_REMEMBERED_TOOLS);
  readonly #unrecognized: UnrecognizedTools;
  readonly #unknownTypes = new Set<string>();
  readonly #removed = new Set<string>();

  constructor(log: Pick<Log, 'warn'>) {
    this.#log = log;
    this.#unrecognized = new UnrecognizedTools(log);
  }

  /** Warns once about a type of tool or call that the API's `Classifier` does not know. */
  reportUnknown(type: string, upstream: string): void {
    const name = toPlainName(type);
    if (isNew(this.#unknownTypes, name))
      this.#log.warn(
        'unknown type of tool or tool call, which tool rules can match only by its name or type: see docs/reference/policy.md#tool-types',
        { name, upstream },
      );
  }

  /** Warns once for each agent and provider-run tool that `denial` keeps from the model. */
  reportRemoved(agent: string, names: readonly string[], { policy, violations, reason }: Denial): void {
    const by = policy ?? violations[0]?.policy;
    if (isNew(this.#removed, keyOf(agent, names)))
      this.#log.warn(
        'removed a tool that the provider runs, because it is restricted, needs approval or has reached a limit, or is an MCP server that may have such a tool: see docs/explanation/tool-rules.md#tools-that-the-provider-runs',
        { agent, name: toPlainName(names[0] ?? ''), ...(by && { policy: policyLabel(by) }), reason },
      );
  }

  /** Records the tools of one request. The returned lookup also covers the tools of the agent's earlier requests. */
  learn(agent: string, toolSet: ToolSet): SchemaLookup {
    for (const [key, found] of toolSet.parameters) {
      if (found.parameters.length > 0 || !found.isComplete) this.#parameters.setNewest(key, found);
      else this.#parameters.delete(key);
    }
    const onCall = this.#unrecognized.check(agent, toolSet);
    return (names) => {
      onCall?.();
      // The last name is the one that the model wrote. OpenClaw auto-corrects that name, and runs the tool under one of
      // the earlier names in the list.
      return names
        .map((name) => keyOf(agent, [name]))
        .map((key) => toolSet.parameters.get(key) ?? this.#parameters.get(key))
        .findLast(Boolean);
    };
  }
}
