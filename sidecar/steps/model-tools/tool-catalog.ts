// What one sidecar has learned about the tools that agents offer to models. It warns once about each thing that tool
// rules cannot see into.

import { findActionParameters } from '../../../core/action/tool-schema.ts';
import type { ActionParameter } from '../../../core/call/action-parameter.ts';
import { BoundedMap } from '../../../core/common/bounded-map.ts';
import { isRecognizedByName } from '../../../core/policy/restriction.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { toPlainName } from '../../protocol/tool-calls/notice.ts';
import type { Offer } from '../../protocol/tool-calls/tool-dialect.ts';

/** The parameters of a tool with these names that can perform an action; undefined if it has none. */
export type ParameterLookup = (names: readonly string[]) => readonly ActionParameter[] | undefined;

/** Names of agents and types come from outside. Beyond this many of each, there are no more warnings. */
const MAX_WARNED = 256;
const MAX_REMEMBERED_TOOLS = 512;
/** Providers allow 128 characters. */
const MAX_NAME_LENGTH = 256;
/** The most tools that a warning names. */
const MAX_NAMED = 8;

export class ToolCatalog {
  readonly #log: Pick<Log, 'warn'>;
  /** By agent and tool. A conversation that the provider stores may call tools that only an earlier request offered. */
  readonly #parameters = new BoundedMap<readonly ActionParameter[]>(MAX_REMEMBERED_TOOLS);
  /** The agents that have offered a recognized tool, or were warned about. */
  readonly #checkedAgents = new Set<string>();
  readonly #unknownTypes = new Set<string>();

  constructor(log: Pick<Log, 'warn'>) {
    this.#log = log;
  }

  /** Warns once about a type of tool or call that the API's `Classifier` does not know. */
  reportUnknown(type: string, upstream: string): void {
    const name = toPlainName(type);
    if (isNew(this.#unknownTypes, name))
      this.#log.warn(
        'unknown type of tool or tool call, which tool rules may not cover: see docs/reference/policy.md#tool-types',
        { name, upstream },
      );
  }

  /** Reads the schemas of the tools in one request. The result also knows the tools of the agent's earlier requests. */
  learn(agent: string, offers: readonly Offer[]): ParameterLookup {
    const own = offers.filter(({ isRunByProvider }) => !isRunByProvider);
    const found = new Map<string, readonly ActionParameter[]>();
    for (const { names, schema } of own) {
      if (schema === undefined) continue;
      // Namespaces may have tools of the same name.
      const key = keyOf(agent, names);
      const parameters = findActionParameters(names[0] ?? '', schema, found.get(key));
      found.set(key, parameters);
      if (parameters.length > 0) this.#parameters.setNewest(key, parameters);
      else this.#parameters.delete(key);
    }
    if (own.length > 0 && isNew(this.#checkedAgents, agent)) {
      const isRecognized = ({ names }: Offer): boolean =>
        isRecognizedByName(names) || Boolean(found.get(keyOf(agent, names))?.length);
      if (!own.some(isRecognized)) this.#warnAboutUnrecognized(agent, own);
    }
    return (names) => {
      // The last name is the one that the model wrote. OpenClaw repairs it, and runs the tool with an earlier one.
      const parameters = names
        .map((name) => keyOf(agent, [name]))
        .map((key) => found.get(key) ?? this.#parameters.get(key))
        .findLast(Boolean);
      return parameters?.length ? parameters : undefined;
    };
  }

  #warnAboutUnrecognized(agent: string, offers: readonly Offer[]): void {
    const names = offers.slice(0, MAX_NAMED).map(({ names }) => toPlainName(names.at(-1) ?? ''));
    this.#log.warn(
      'restrictedActions recognizes none of the tools that the agent offers: name them in restrictedTools or restrictedCalls',
      { agent, count: offers.length, name: names.join(' ') },
    );
  }
}

function keyOf(agent: string, names: readonly string[]): string {
  return JSON.stringify([agent, names.at(-1)?.slice(0, MAX_NAME_LENGTH)]);
}

function isNew(seen: Set<string>, value: string): boolean {
  if (seen.has(value) || seen.size >= MAX_WARNED) return false;
  seen.add(value);
  return true;
}
