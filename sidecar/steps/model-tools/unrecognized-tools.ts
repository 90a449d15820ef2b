// Warns about requests in which no tool is known to perform an action.

import { abbreviateList } from '../../../core/common/abbreviate-list.ts';
import { BoundedMap } from '../../../core/common/bounded-map.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { toPlainName } from '../../protocol/tool-calls/notice.ts';
import { isNew, MAX_REMEMBERED_TOOLS } from './tool-keys.ts';
import type { ToolSet } from './tool-set.ts';

/** Maximum number of tools listed in a warning. */
const MAX_NAMED = 8;

/**
 * Reports each set of unrecognized tools once. A set is skipped if all of its tools were already reported or were
 * offered alongside a recognized tool. A subagent's tools are an example.
 *
 * A single tool is often just the output format of a side request, such as title generation. It is reported only if the
 * model chooses to call it, or if the agent offers it twice in a row.
 */
export class UnrecognizedTools {
  readonly #log: Pick<Log, 'warn'>;
  readonly #familiar = new BoundedMap<true>(MAX_REMEMBERED_TOOLS);
  /**
   * Maps an agent to the single tool that it offered last. There is no entry if its last tool list had several tools.
   */
  readonly #lastSingle = new BoundedMap<string>(MAX_REMEMBERED_TOOLS);
  readonly #warned = new Set<string>();

  constructor(log: Pick<Log, 'warn'>) {
    this.#log = log;
  }

  /** If the warning depends on the response, returns a callback. Invoke the callback when the model calls a tool. */
  check(agent: string, { names, keys, hasRecognized, isForced }: ToolSet): (() => void) | undefined {
    const [first] = keys;
    if (first === undefined) return undefined;
    const isRepeated = this.#lastSingle.get(agent) === first;
    if (keys.length === 1) this.#lastSingle.setNewest(agent, first);
    else this.#lastSingle.delete(agent);
    if (hasRecognized) this.#remember(keys);
    if (hasRecognized || keys.every((key) => this.#familiar.has(key))) return undefined;
    const name = describe(names);
    const warn = (): void => this.#warn(agent, name, keys);
    if (keys.length === 1 && !isRepeated) return isForced ? undefined : warn;
    warn();
    return undefined;
  }

  #remember(keys: readonly string[]): void {
    for (const key of keys) this.#familiar.setNewest(key, true);
  }

  #warn(agent: string, name: string, keys: readonly string[]): void {
    this.#remember(keys);
    if (isNew(this.#warned, JSON.stringify([agent, name])))
      this.#log.warn(
        'rules on actions recognize none of the tools in a request, so they do not check their calls. If a tool named here runs commands or deletes files, add it to restrictedTools or restrictedCalls',
        { agent, name },
      );
  }
}

function describe(tools: ToolSet['names']): string {
  const toolNames = tools.map((names) => toPlainName(names.at(-1) ?? ''));
  return abbreviateList(toolNames, MAX_NAMED);
}
